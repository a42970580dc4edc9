package operations

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheTypeScriptReferenceHasEveryExportedName(t *testing.T) {
	const (
		page     = "docs/reference/typescript-client.md"
		lists    = `(?m)^export (?:type )?\{([^}]*)\}`
		declared = `(?m)^export (?:async )?(?:function|interface|type|class|const) (\w+)`
		methods  = `(?m)^  (?:async )?(\w+)(?:<.*>)?\((?:.*\{)?$`
		options  = `(?m)^  (\w+)\?: `
	)
	word, internal := regexp.MustCompile(`\w+`), regexp.MustCompile(`(?s)@internal.*?\*/\n[^\n]*|\ninterface .*?\n\}`)
	spans := codeSpan.FindAllString(codeBlock.ReplaceAllString(read(t, page), ""), -1)
	known := append(word.FindAllString(strings.Join(spans, " "), -1), "type", "constructor")
	for file, patterns := range map[string][]string{
		"index.ts": {lists}, "otel.ts": {declared}, "testing.ts": {lists, declared, methods, options}, "config.ts": {options},
		"admin.ts": {methods, options}, "client.ts": {methods, options}, "worker/worker.ts": {methods, options},
	} {
		source := internal.ReplaceAllString(read(t, "clients/typescript/src/"+file), "")
		for _, pattern := range patterns {
			found := regexp.MustCompile(pattern).FindAllStringSubmatch(source, -1)
			if found == nil {
				t.Errorf("nothing in %s matches %s", file, pattern)
			}
			for _, match := range found {
				for _, name := range word.FindAllString(match[1], -1) {
					if !slices.Contains(known, name) {
						t.Errorf("%s lacks %s from %s", page, name, file)
					}
				}
			}
		}
	}
}
