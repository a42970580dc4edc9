package reference

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

type metric struct {
	name, kind, help string
	labels           []string
}

// metricsIn finds the metrics that a source file declares. A declaration is a call whose strings are a name, a help
// text and the labels. TestMetricsReference in test/monitoring compares the result with what real nodes export.
func metricsIn(t *testing.T, file string) (all []metric) {
	source, err := parser.ParseFile(token.NewFileSet(), file, read(t, file), parser.SkipObjectResolution)
	must(t, err)
	ast.Inspect(source, func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return true
		}
		texts := stringsOf(call)
		if len(texts) >= 2 && strings.HasPrefix(texts[0], "spoolraft_") {
			all = append(all, metric{texts[0], kindOf(call, texts[0]), texts[1], slices.Sorted(slices.Values(texts[2:]))})
		}
		return true
	})
	return all
}

// stringsOf returns the string literals among a call's arguments, without those of nested calls and functions.
func stringsOf(call *ast.CallExpr) (texts []string) {
	for _, argument := range call.Args {
		ast.Inspect(argument, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.CallExpr, *ast.FuncLit:
				return false
			case *ast.BasicLit:
				if text, err := strconv.Unquote(node.Value); err == nil {
					texts = append(texts, text)
				}
			}
			return true
		})
	}
	return texts
}

func kindOf(call *ast.CallExpr, name string) string {
	switch {
	case strings.HasSuffix(name, "_total"):
		return "counter"
	case strings.Contains(strings.ToLower(types.ExprString(call.Fun)), "histogram"):
		return "histogram"
	}
	return "gauge"
}

// codeInHelp matches the names that a help text, which is plain text, cannot mark as code.
var codeInHelp = regexp.MustCompile(`\b[a-z]+(_[a-z]+)+\b|--[a-z-]+`)

// TestMetrics puts each metric into the first section whose pattern matches its name, after "spoolraft_".
func TestMetrics(t *testing.T) {
	var left []metric
	for _, part := range []string{"channel", "cluster", "cmd", "httpapi", "internal"} {
		for _, file := range filesUnder(t, part, ".go") {
			if !strings.HasSuffix(file, "_test.go") {
				left = append(left, metricsIn(t, file)...)
			}
		}
	}
	slices.SortFunc(left, func(a, b metric) int { return strings.Compare(a.name, b.name) })
	fill(t, "metrics", func(pattern string) string {
		belongs := regexp.MustCompile(`^spoolraft_(` + pattern + `)`)
		rows := [][]string{{"Metric", "Type", "Labels", "Meaning"}}
		for _, m := range left {
			if belongs.MatchString(m.name) {
				rows = append(rows, []string{"`" + m.name + "`", m.kind, codeList(m.labels), codeInHelp.ReplaceAllString(m.help, "`$0`")})
			}
		}
		left = slices.DeleteFunc(left, func(m metric) bool { return belongs.MatchString(m.name) })
		return table(rows)
	})
	for _, m := range left {
		t.Errorf("no section of the manual has a pattern that matches %s", m.name)
	}
}
