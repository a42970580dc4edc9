package installed

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestFind(t *testing.T) {
	root := t.TempDir()
	if got := Find(root); got != (Node{}) {
		t.Errorf("without a unit: %+v", got)
	}
	shipped, err := os.ReadFile("../../../../deploy/spoolraft.service")
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		path, text string
		want       Node
	}{
		{unitPath, string(shipped), Node{Data: "/var/lib/spoolraft"}},
		{"/etc/spoolraft/config.yaml", "node-id: \"n1\"\nlog-store: bolt\ndata: /ignored\n", Node{"n1", "/var/lib/spoolraft", "bolt"}},
		{unitPath + ".d/a.conf", "[Service]\nEnvironment=A=b \"SPOOLRAFT_DATA=/my disk\"\n", Node{"n1", "/my disk", "bolt"}},
		{"/etc/spoolraft/environment", "SPOOLRAFT_DATA='/srv/2'\n#SPOOLRAFT_DATA=/no\nSPOOLRAFT_NODE_ID=n2\n", Node{"n2", "/srv/2", "bolt"}},
		{unitPath + ".d/b.conf", "ExecStart=\nExecStart=/bin/spoolraft serve --node-id n3 \\\n  --data=here\n", Node{"n3", "/etc/spoolraft/here", ""}},
	} {
		path := root + step.path
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(step.text), 0o600)); err != nil {
			t.Fatal(err)
		}
		step.want.Data = root + step.want.Data
		if got := Find(root); got != step.want {
			t.Errorf("with %s: got %+v, want %+v", step.path, got, step.want)
		}
	}
}
