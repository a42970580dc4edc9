package prepare

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// issuedFile lists the certificates that were issued for a node, each by its first line of PEM data, which
// contains the serial number. From it, deploy/install.sh knows which installed certificates it may replace.
const issuedFile = ".issued"

// holder is a directory for a certificate.
type holder struct {
	dir  string
	node string // "" if the certificate is only for clients
}

// holders returns the directories of the nodes' certificates, divided by who issued them.
func (r Request) holders(nodes []Node) (ours, outside []holder) {
	for _, n := range nodes {
		dir := r.dirOf(n)
		for _, h := range []holder{{dir, n.Name}, {filepath.Join(dir, apiDir), ""}, {filepath.Join(dir, spareAPIDir), ""}} {
			if r.isOutside(h) {
				outside = append(outside, h)
			} else if exists(h.dir) {
				ours = append(ours, h)
			}
		}
	}
	return ours, outside
}

func (r Request) isOutside(h holder) bool { return certs.IsOutside(h.dir, h.node, signerIn(r.Dir)) }

// recordIn adds the holder's certificate, if it has one, to the list in a node's directory.
func (h holder) recordIn(nodeDir string) error {
	path := filepath.Join(nodeDir, issuedFile)
	list, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	lines := strings.Split(string(certs.BundleIn(filepath.Join(h.dir, certs.CertificateFile)).PEM()), "\n")
	if len(lines) < 2 || slices.Contains(strings.Fields(string(list)), lines[1]) {
		return nil
	}
	return durable.WriteFile(path, append(list, lines[1]+"\n"...))
}
