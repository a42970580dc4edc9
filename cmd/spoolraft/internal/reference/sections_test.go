package reference

import (
	"flag"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the generated parts of the manual")

const (
	regenerate = "go test ./cmd/spoolraft/internal/reference -update"
	repository = "../../../.."
)

// read returns a file of the repository.
func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(path.Join(repository, file))
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// check fails the test unless a page has the given text. With -update, it writes the text instead.
func check(t *testing.T, page, want string) {
	t.Helper()
	switch {
	case read(t, page) == want:
	case *update:
		must(t, os.WriteFile(path.Join(repository, page), []byte(want), 0o644))
	default:
		t.Errorf("%s is out of date; run: %s", page, regenerate)
	}
}

// fill checks every generated section of one kind against the text that generate returns for the section's argument.
// Tests that call it must not run in parallel, because a page can have sections of several kinds.
func fill(t *testing.T, kind string, generate func(argument string) string) {
	t.Helper()
	section := regexp.MustCompile(`(?ms)^(<!-- generated: ` + kind + `(?: ([^\n]*))? -->\n).*?^<!-- end -->$`)
	found := false
	for _, page := range filesUnder(t, "docs", ".md") {
		check(t, page, section.ReplaceAllStringFunc(read(t, page), func(old string) string {
			found = true
			match := section.FindStringSubmatch(old)
			return match[1] + "\n" + strings.TrimSpace(generate(match[2])) + "\n\n<!-- end -->"
		}))
	}
	if !found {
		t.Errorf("no page has a generated section of the kind %s", kind)
	}
}

// filesUnder returns the files of the repository that lie under a directory and have the given suffix.
func filesUnder(t *testing.T, directory, suffix string) (files []string) {
	t.Helper()
	must(t, fs.WalkDir(os.DirFS(repository), directory, func(file string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(file, suffix) {
			files = append(files, file)
		}
		return err
	}))
	return files
}

// table formats rows of Markdown. The first row has the headings.
func table(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			words := strings.Fields(strings.ReplaceAll(cell, "|", `\|`))
			b.WriteString(strings.Join(append([]string{"|"}, words...), " ") + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}

// codeList formats names as a list of code spans.
func codeList(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "`" + strings.Join(names, "`, `") + "`"
}
