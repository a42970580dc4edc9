package operations

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/parts"
	"github.com/spoolraft/spoolraft/test/support/testtier"
)

// TestOutsideCertificatesUnderLoad installs the latest release with a company's intermediate for peers, and a
// certificate from another CA for the API. No send may fail while the cluster is upgraded and all of these are
// renewed. Each send makes a new connection, and trusts only that CA's root.
func TestOutsideCertificatesUnderLoad(t *testing.T) {
	testtier.Need(t, testtier.Nightly, "upgrades a cluster and changes its CA")
	parts.NeedRelease(t)
	t.Parallel()
	s := &sequence{t: t, release: t.TempDir()}
	_, err := parts.BuildRelease(s.release)
	must(t, err)
	const copyCertificate = "new_certificate issuing; for api in prod/nodes/*/api; do cp fullchain.pem $api/tls.crt; cp privkey.pem $api/tls.key; cp public.crt $api/ca.crt; done"
	supplyCA := func(name, dir string) {
		s.run("new_ca %s root; mkdir %s; cat %[1]s.crt root.crt > %[2]s/ca.crt; cp %[1]s.key %[2]s/ca.key", name, dir)
	}
	s.simulate()
	s.run("source $REPO/test/operations/testdata/machines/authorities.sh; openssl version > /dev/null; new_ca root; new_ca public; new_ca issuing public")
	supplyCA("first", "prod")
	s.run("path=$PATH repo=$REPO PATH=$OLD:$PATH REPO=$OLD")
	s.script += s.example(s.release, "systemd.md", "1. Prepare the files")
	s.run(copyCertificate)
	s.run("for c in prod load; do spoolraft context set $c --api $(sed -n s/SPOOLER_API=//p prod/nodes/n1/backup.env) --key $(cat prod/admin.key) --ca public.crt; done")
	s.script += s.example(s.release, "systemd.md", "2. Install and start the nodes") + s.example(s.release, "systemd.md", "4. Create the cluster")
	s.run("PATH=$path REPO=$repo; source $REPO/deploy/cluster.sh; spoolraft queue create orders --dedup-window 1h > /dev/null")
	s.run("(until [ -e stop ]; do ((++i)); spoolraft send orders $i --dedup-key $i --context load >> sent 2>> load.log || echo a send failed; done) & load=$!")

	s.follow("Upgrade", "n1")
	s.follow("Finish the upgrade", "n1")
	s.follow("Renew the certificates", "")
	s.run("on n1 cat /etc/spoolraft/tls.crt | cmp - prod/nodes/n1/tls.crt")
	s.run(copyCertificate + "; install_all")
	supplyCA("second", "prod/next-ca")
	s.follow("Change the CA", "")
	s.run("for n in n1 n2 n3; do eventually serves $n public.crt; on $n cat /etc/spoolraft/ca.crt | cmp - second.crt; done; eventually well 3")

	count := filepath.Join(t.TempDir(), "count")
	s.run(`touch stop; wait $load; spoolraft queue list --json | grep -q "\"total\": *$(grep -c . sent | tee %s)," || echo the number of messages differs`, count)
	s.play(parts.Build(t))
	sends, err := os.ReadFile(count)
	must(t, err)
	t.Logf("sends: %s", sends)
}
