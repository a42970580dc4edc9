package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spoolraft/spoolraft/cluster/storage"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
)

func TestClusterReinstate(t *testing.T) {
	for _, tt := range []struct {
		name, fields string // fields holds the identity file's fields as release 175251d writes them.
		code         int
		says         string
		starts       bool
	}{
		{"older", `"retired":"older"`, 0, "n1 was reinstated", true},
		{"ahead", `"retired":"ahead"`, 0, "n1 was reinstated", true},
		{"not retired", `"strict":true`, 0, "n1 is not retired", true},
		{"removed", `"retired":"older","removed":true`, exit.Failed, "was removed", false},
		{"recovered", `"retired":"older","successor":"c2"`, exit.Failed, "was recovered", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			identity := `{"format":1,"nodeId":"n1","instanceId":"00112233aabbccdd","started":7,"starts":[5,7],` + tt.fields + `}`
			if err := os.WriteFile(filepath.Join(dir, storage.IdentityFile), storage.SealJSON([]byte(identity)), 0o600); err != nil {
				t.Fatal(err)
			}
			got, _ := run(t, "", []string{"cluster", "reinstate", "--data", dir})
			if got.code != tt.code || !strings.Contains(got.stdout+got.stderr, tt.says) {
				t.Errorf("exit code %d, stdout %q, stderr %q", got.code, got.stdout, got.stderr)
			}
			if again, _ := run(t, "", []string{"cluster", "reinstate", "--strict", "--data", dir}); again.code != exit.Failed {
				t.Errorf("with nothing to undo: %+v", again)
			}
			id, err := storage.LoadIdentity(dir, "n1")
			if err != nil {
				t.Fatal(err)
			}
			if err := id.Ended(dir); (err == nil) != tt.starts {
				t.Errorf("starting on the directory: %v", err)
			}
		})
	}
}
