package reference

import (
	"encoding/json"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

// method is a method of a client. Result is empty if it returns nothing but errors.
type method struct{ Name, Call, Result, Doc string }

// fillMethods puts each method into the first section whose pattern matches the start of its name, with the first
// sentence of its comment. It returns the methods that no section took.
func fillMethods(t *testing.T, kind string, left []method) []method {
	fill(t, kind, func(pattern string) string {
		belongs := regexp.MustCompile(`^(` + pattern + `)`)
		rows := [][]string{{"Method", "Returns", "Effect"}}
		for _, m := range left {
			if belongs.MatchString(m.Name) {
				rows = append(rows, m.row(t))
			}
		}
		left = slices.DeleteFunc(left, func(m method) bool { return belongs.MatchString(m.Name) })
		return table(rows)
	})
	return left
}

var firstSentence = regexp.MustCompile(`(?s)^.*?\.(\s|$)`)

func (m method) row(t *testing.T) []string {
	effect := firstSentence.FindString(m.Doc)
	if effect == "" {
		t.Errorf("%s needs a comment that begins with a sentence", m.Name)
	}
	if m.Result == "" {
		return []string{"`" + m.Call + "`", "", effect}
	}
	return []string{"`" + m.Call + "`", "`" + m.Result + "`", effect}
}

// TestGoMethods fills in only the methods that the page selects, because most of the others are for operators' tools.
func TestGoMethods(t *testing.T) {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range filesUnder(t, "client", ".go") {
		file, err := parser.ParseFile(positions, name, read(t, name), parser.ParseComments)
		must(t, err)
		files = append(files, file)
	}
	pkg, err := doc.NewFromFiles(positions, files, "client")
	must(t, err)
	client := pkg.Types[slices.IndexFunc(pkg.Types, func(typ *doc.Type) bool { return typ.Name == "Client" })]
	var methods []method
	for _, function := range client.Methods {
		methods = append(methods, goMethod(function))
	}
	fillMethods(t, "go-methods", methods)
}

var linkInGoDoc = regexp.MustCompile(`\[(?:Client\.)?([\w.]+)\]`)

func goMethod(function *doc.Func) method {
	var parameters []string
	for _, field := range function.Decl.Type.Params.List {
		for _, name := range field.Names {
			if len(name.Name) == 1 { // Its type says more.
				parameters = append(parameters, types.ExprString(field.Type))
			} else {
				parameters = append(parameters, name.Name)
			}
		}
	}
	m := method{Name: function.Name, Call: function.Name + "(" + strings.Join(parameters, ", ") + ")"}
	if results := function.Decl.Type.Results; results.NumFields() > 1 {
		m.Result = types.ExprString(results.List[0].Type)
	}
	text := linkInGoDoc.ReplaceAllString(strings.TrimPrefix(function.Doc, function.Name+" "), "`$1`")
	m.Doc = strings.ToUpper(text[:1]) + text[1:]
	return m
}

func TestPythonMethods(t *testing.T) {
	allowTools(t)
	fillAllMethods(t, "python-methods", testtool.Command(t, testtool.Python, path.Join(repository, "clients/python/tools/methods.py")))
}

func TestTypeScriptMethods(t *testing.T) {
	allowTools(t)
	install := exec.Command("make", "-sC", repository, "clients/typescript/node_modules/.package-lock.json")
	install.Env = testtool.Env(t, testtool.Node, testtool.NPM)
	output(t, install)
	fillAllMethods(t, "typescript-methods", testtool.Command(t, testtool.Node, path.Join(repository, "clients/typescript/tools/methods.mts")))
}

// allowTools keeps -update from skipping a test that needs more than Go, as the quick tier would.
func allowTools(t *testing.T) {
	if *update {
		t.Setenv("TEST_TIER", string(testtier.CI))
	}
}

// fillAllMethods fills in the methods that a script prints, each of which must have a section.
func fillAllMethods(t *testing.T, kind string, script *exec.Cmd) {
	var methods []method
	must(t, json.Unmarshal(output(t, script), &methods))
	for _, m := range fillMethods(t, kind, methods) {
		t.Errorf("no section of the manual has a pattern that matches %s", m.Name)
	}
}

func output(t *testing.T, command *exec.Cmd) []byte {
	t.Helper()
	command.Stderr = os.Stderr
	text, err := command.Output()
	must(t, err)
	return text
}
