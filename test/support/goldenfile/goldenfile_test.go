package goldenfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recorder collects the errors that Check reports.
type recorder struct {
	testing.TB
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestChangesToADocument(t *testing.T) {
	type item struct{ Index uint64 }
	type original struct {
		Items []item `json:",omitempty"`
	}
	const released = "d: object\nd.Items: list omitempty\nd.Items[]: object\nd.Items[].Index: uint64\n"
	for name, tt := range map[string]struct {
		document any
		want     string // a substring of the expected error
		appended string // the lines that -update must append, if that resolves the error
	}{
		"none": {document: original{}},
		"a new Go name with the old JSON name": {document: struct {
			List    []item `json:"Items,omitempty"`
			Ignored int    `json:"-"`
		}{}},
		"an added field": {struct {
			original
			Added *bool
		}{}, "unreleased lines differ", Marker + "d.Added: bool nullable\n"},
		"a removed field":  {document: struct{}{}, want: "d.Items is released"},
		"a dropped option": {document: struct{ Items []item }{}, want: "d.Items is released"},
		"a hidden field": {document: struct {
			original
			Items []item `json:",omitempty"`
		}{}, want: "two lines are named d.Items"},
		"a nested field of another kind": {document: struct {
			Items []struct{ Index string } `json:",omitempty"`
		}{}, want: "d.Items[].Index is released"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "golden")
			if err := os.WriteFile(path, []byte(released), 0o600); err != nil {
				t.Fatal(err)
			}
			defer func(was bool) { *update = was }(*update)
			for _, *update = range []bool{false, true} {
				r, want := &recorder{TB: t}, tt.want
				if *update && tt.appended != "" {
					want = ""
				}
				Check(r, path, JSONFields("d", tt.document))
				if !strings.Contains(r.errors, want) || want == "" && r.errors != "" {
					t.Errorf("with update %v, got the errors %q, want %q", *update, r.errors, want)
				}
			}
			if got, err := os.ReadFile(path); err != nil || string(got) != released+tt.appended {
				t.Errorf("after -update the file is %q, %v", got, err)
			}
		})
	}
}
