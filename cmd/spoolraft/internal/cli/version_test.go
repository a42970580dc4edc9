package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryPackageStatesTheVersion(t *testing.T) {
	for path, format := range map[string]string{
		"clients/python/src/spoolraft/__init__.py": `__version__ = "%s"`,
		"clients/typescript/package.json":          `  "version": "%s",`,
		"clients/typescript/package-lock.json":     `  "version": "%s",`,
		"package.json":                             `  "version": "%s",`,
		"deploy/helm/Chart.yaml":                   `appVersion: "%s"`,
		"CHANGELOG.md":                             "## %s (",
		"docs/operations/upgrades.md":              "| %s |",
	} {
		text, err := os.ReadFile(filepath.Join("../../../..", path))
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf(format, Version); !strings.Contains(string(text), "\n"+want) {
			t.Errorf("%s needs a line that starts with %q", path, want)
		}
	}
}
