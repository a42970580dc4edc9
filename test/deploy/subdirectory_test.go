package deploy

import (
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtool"
)

func TestRestoreIntoASubdirectory(t *testing.T) {
	testtool.Need(t, testtool.Helm)
	in := newInstallation(t, "bootstrap=auto") // TestAPIServer shows that "helm install" chooses this mode.
	in.replacePods()
	in.awaitProbes()
	in.exec(0, "", "cluster bootstrap") // This must succeed although the cluster has formed by itself.
	in.run("queue create orders")
	in.run("send orders before-the-backup")
	backup := in.run("backup -")
	in.run("send orders after-the-backup")

	in.replacePods("maintenance=true")
	in.exec(0, backup, "restore - --node-id spoolraft-0 --data /data/2")
	in.replacePods("dataDirectory=/data/2")
	in.awaitProbes()
	in.holds(1)
}
