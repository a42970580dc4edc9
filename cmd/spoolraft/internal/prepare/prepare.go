package prepare

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// The names of the files and subdirectories in a prepared directory.
const (
	adminKeyFile = "admin.key"
	NodesDir     = "nodes"
	layoutFile   = "cluster.json"
	contextFile  = "context"

	apiDir         = "api"
	spareAPIDir    = ".api" // apiDir until the node uses it
	configFile     = "config.yaml"
	keysFile       = "keys"
	gossipKeysFile = certs.GossipKeysFile
	sqsKeysFile    = "sqs.keys"
	backupFile     = "backup.env"
)

// sharedFiles lists the files that have the same content on every node.
var sharedFiles = []string{keysFile, gossipKeysFile, sqsKeysFile, backupFile}

// Request says what to prepare.
type Request struct {
	Dir   string
	Add   Layout // the nodes and hosts to add to those that Dir already has
	Renew bool   // whether to issue new certificates for the nodes that Dir already has

	NewKeys bool     // like Renew, but with new private keys
	NewCA   string   // the step to take in a change of the CA, or ""
	Remove  []string // the names of the nodes whose directories to delete

	Compose Compose // the options to change in the Compose files, if the nodes have or are to get such files

	Safeguards // those to add to the ones that Dir already has
}

// Result describes a prepared directory.
type Result struct {
	Layout
	Safeguards
	Compose        Compose
	LeavesData     bool     // whether the existing nodes now look for their data in another place
	Added, Renewed []string // the names of the nodes that were added, and of those whose certificates were renewed
	Dropped        []string // the nodes that were left out because their directories are missing
	Previous       []Node   // the nodes that cluster.json listed before this run
	Trusted        []byte   // the CA certificates that clients must trust
	Unshared       []string // the settings and files that differ between the existing nodes, and that new nodes therefore lack
	Outside        []string // the directories whose certificates were issued elsewhere, and were left alone

	previousCAs certs.Bundle // the content of ca.crt before this run
}

// AdminKey returns the API key in a prepared directory, or "" if it has none.
func AdminKey(dir string) string {
	key, _ := textfile.ReadASCII(filepath.Join(dir, adminKeyFile))
	return strings.TrimSpace(string(key))
}

// ContextName returns the name of the context that the last run has saved, or "".
func ContextName(dir string) string {
	name, _ := textfile.ReadASCII(filepath.Join(dir, contextFile))
	return strings.TrimSpace(string(name))
}

// SaveContextName records the name of the cluster's context, with which deploy/cluster.sh checks the cluster's health.
func SaveContextName(dir, name string) error {
	return durable.WriteFile(filepath.Join(dir, contextFile), []byte(name+"\n"))
}

// Run prepares the directory. After an error, the result lists the nodes that were finished.
func (r Request) Run() (result Result, err error) {
	r.NewKeys = r.NewKeys || r.NewCA == UseCA
	r.Renew = r.Renew || r.NewKeys
	before, result, err := r.plan()
	result.previousCAs = authoritiesIn(r.Dir)
	var settings settingsFile
	if err == nil {
		settings, err = r.planSettings(before, &result)
	}
	if err == nil && r.NewCA != "" {
		err = r.changeCA(before.Nodes)
	}
	for _, name := range r.Remove {
		if err == nil {
			err = errors.Join(os.RemoveAll(r.projectOf(name)), os.RemoveAll(r.dirOf(Node{Name: name})))
		}
	}
	switch {
	case err != nil:
	case len(result.Nodes) > len(before.Nodes) || r.Renew: // Do not open the CA needlessly, because the operator may have moved its key to a safe place.
		err = r.writeNodes(before, &result)
	case len(r.Remove) > 0:
		err = r.writeLayout(result.Layout)
	}
	for _, n := range result.Nodes {
		if err == nil {
			err = r.refresh(n, result)
		}
	}
	if err == nil {
		err = r.writeSettings(settings, result.Layout)
	}
	if err == nil && result.Compose.isUsed() {
		err = r.writeProjects(before, &result)
	}
	_, outside := r.holders(result.Nodes)
	for _, h := range outside {
		result.Outside = append(result.Outside, h.dir)
	}
	if err == nil {
		result.Trusted, err = certs.ReadTrusted(filepath.Join(r.Dir, certs.AuthorityFile))
	}
	return result, err
}

// plan checks the request. It returns the prepared nodes that stay, and a result with the new layout.
func (r Request) plan() (before Layout, result Result, err error) {
	if !slices.Contains([]string{"", autoBootstrap, manualBootstrap}, r.Bootstrap) {
		return before, result, inputErrorf("--bootstrap %q must be %s or %s", r.Bootstrap, autoBootstrap, manualBootstrap)
	}
	listed, err := r.readLayout()
	if err != nil {
		return before, result, err
	}
	result.Previous = listed.Nodes
	for _, name := range r.Remove {
		if !listed.has(name) || !member.ValidNode(name) {
			return before, result, inputErrorf("%s has no node %q to remove", r.Dir, name)
		}
	}
	// Keep only the listed nodes that have a directory. If a directory is missing, either the operator deleted
	// it or an earlier run was interrupted.
	before.Hosts = listed.Hosts
	for _, n := range listed.Nodes {
		switch {
		case slices.Contains(r.Remove, n.Name):
		case exists(r.dirOf(n)):
			before.Nodes = append(before.Nodes, n)
		case !r.Add.has(n.Name):
			result.Dropped = append(result.Dropped, n.Name)
		}
	}
	if len(before.Nodes) == 0 && len(r.Remove) > 0 {
		return before, result, inputErrorf("the last node cannot be removed, because its directory holds the cluster's keys: add the new nodes first")
	}
	if len(before.Nodes) == 0 && len(result.Dropped) > 0 {
		return before, result, inputErrorf("%s has none of the cluster's node directories, so a new node would get new keys and bootstrap a separate cluster. "+
			"Put the directories back, or prepare a new cluster in another directory", filepath.Join(r.Dir, NodesDir))
	}
	if result.Layout, err = before.with(r.Add); err != nil {
		return before, result, err
	}
	if len(before.Nodes) > 0 && len(result.Hosts) > len(before.Hosts) && !r.Renew {
		return before, result, inputErrorf("the existing certificates lack the new host: add --renew to issue them again")
	}
	sharesKey := func(n Node) bool { return !exists(filepath.Join(r.dirOf(n), apiDir)) }
	if r.SeparateKeys && !r.Renew && slices.ContainsFunc(before.Nodes, sharesKey) {
		return before, result, inputErrorf("the existing nodes serve clients with their peer certificates: add --renew to change that")
	}
	saved, err := r.savedCompose()
	if err != nil {
		return before, result, err
	}
	result.Compose, err = r.composeOptions(saved, result.Nodes)
	if err != nil {
		return before, result, err
	}
	result.LeavesData = len(before.Nodes) > 0 && !result.Compose.hasSameDataAs(saved)
	result.Safeguards = r.safeguards(before, result.Layout)
	return before, result, nil
}

// writeNodes renews the certificates of the existing nodes if that was requested, and adds the new nodes.
func (r Request) writeNodes(before Layout, result *Result) error {
	added := result.Nodes[len(before.Nodes):]
	if err := durable.MakeDir(filepath.Join(r.Dir, NodesDir)); err != nil {
		return err
	}
	ca, err := r.authority(len(before.Nodes) == 0)
	if err == nil && len(before.Nodes) == 0 {
		err = r.adoptCA(r.Dir)
	}
	if err != nil {
		return err
	}
	ca.ForPeers = r.peerCAs(ca.Trusted, before.Nodes)
	var shared map[string][]byte
	switch {
	case len(before.Nodes) == 0:
		shared, err = r.createShared(result.Layout)
	case len(added) > 0:
		shared, err = r.readShared(before.Nodes, result)
	}
	if err != nil {
		return err
	}
	if err := r.writeLayout(result.Layout); err != nil {
		return err
	}
	if r.Renew {
		for _, n := range before.Nodes {
			if err := r.certify(r.dirOf(n), n, *result, ca); err != nil {
				return err
			}
			if ours, _ := r.holders([]Node{n}); len(ours) > 0 {
				result.Renewed = append(result.Renewed, n.Name)
			}
		}
	}
	for _, n := range added {
		if err := r.writeNode(n, *result, ca, shared); err != nil {
			return err
		}
		result.Added = append(result.Added, n.Name)
	}
	return nil
}

// certify issues a node's certificates. The peer certificate always names the hosts too, because a node
// presents it to clients until it is configured with a separate one. Outside certificates stay as they are.
func (r Request) certify(dir string, n Node, result Result, ca *certs.Authority) error {
	forClients, err := r.placeClientKey(dir, result.Safeguards)
	if err != nil {
		return err
	}
	for _, c := range []holder{{dir, n.Name}, {forClients, ""}} {
		if r.isOutside(c) {
			continue
		}
		if err := c.recordIn(dir); err != nil { // The directory may have no record of it.
			return err
		}
		issue := ca.Renew
		if r.NewKeys || !exists(filepath.Join(c.dir, certs.CertificateFile)) {
			issue = ca.Issue
		}
		if err := issue(c.dir, c.node, append([]string{n.Name}, result.hostsOf(n)...)); err != nil {
			return err
		}
		if err := c.recordIn(dir); err != nil {
			return err
		}
		// If the operator supplied the CA, its constraints may make every node reject the certificate.
		if err := certs.New(c.dir, c.node).Reload(); err != nil {
			return err
		}
	}
	return nil
}

func (r Request) writeLayout(l Layout) error {
	text, _ := json.MarshalIndent(l, "", "  ") // Strings always encode.
	return durable.WriteFile(filepath.Join(r.Dir, layoutFile), append(text, '\n'))
}

func (r Request) dirOf(n Node) string { return filepath.Join(r.Dir, NodesDir, n.Name) }

// readLayout reads cluster.json. It returns an error if there is a node directory that the file does not
// list.
func (r Request) readLayout() (l Layout, err error) {
	path := filepath.Join(r.Dir, layoutFile)
	text, err := textfile.Read(path)
	if err == nil {
		err = text.JSON(&l)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l, err
	}
	entries, err := os.ReadDir(filepath.Join(r.Dir, NodesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l, err
	}
	for _, e := range entries {
		if e.IsDir() && !l.has(e.Name()) && !strings.HasPrefix(e.Name(), ".") {
			return l, fmt.Errorf("%s does not list the node %s: restore that file, or move the node's directory away", path, e.Name())
		}
	}
	return l, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// authority opens the CA in r.Dir. It creates a CA only if newCluster is true and neither ca.crt nor
// ca.key exists.
func (r Request) authority(newCluster bool) (*certs.Authority, error) {
	key := filepath.Join(r.Dir, certs.AuthorityKeyFile)
	switch {
	case exists(key):
		return certs.OpenAuthority(r.Dir)
	case newCluster && !exists(filepath.Join(r.Dir, certs.AuthorityFile)):
		return createAuthority(r.Dir)
	}
	return nil, fmt.Errorf("the CA's private key is needed to issue certificates: put it back at %s", key)
}

// createShared creates the secrets of a new cluster. If the admin key file already exists, its key is
// reused.
func (r Request) createShared(l Layout) (map[string][]byte, error) {
	path := filepath.Join(r.Dir, adminKeyFile)
	if !exists(path) {
		if err := durable.WriteFile(path, []byte(client.NewKey()+"\n")); err != nil {
			return nil, err
		}
	}
	admin, backup := AdminKey(r.Dir), client.NewKey()
	if len(strings.Fields(admin)) != 1 {
		return nil, fmt.Errorf("%s must contain one API key and nothing else: correct or delete it", path)
	}
	return map[string][]byte{
		keysFile: fmt.Appendf(nil, "sha256:%s scopes=send,receive,read,admin name=admin\nsha256:%s scopes=backup name=backup\n",
			client.KeyID(admin), client.KeyID(backup)),
		gossipKeysFile: certs.NewMasterKey(),
		sqsKeysFile:    certs.NewMasterKey(),
		backupFile:     fmt.Appendf(nil, "SPOOLER_API=%s\nSPOOLER_KEY=%s\n", l.API(), backup),
	}, nil
}

// readShared returns the files for a new node, which are those that all existing nodes have in common. The node
// therefore also gets any keys that the operator has rotated or added. readShared returns an error if one of
// sharedFiles differs between nodes.
func (r Request) readShared(nodes []Node, result *Result) (map[string][]byte, error) {
	var all []map[string][]byte
	for _, n := range nodes {
		files, err := readFiles(r.dirOf(n))
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(files, func(name string, _ []byte) bool { return isOwnFile(name) })
		for _, name := range sharedFiles {
			if _, found := files[name]; !found {
				return nil, fmt.Errorf("%s is missing: copy it from another node", filepath.Join(r.dirOf(n), name))
			}
		}
		files[backupFile] = backupTarget.ReplaceAll(files[backupFile], nil)
		all = append(all, files)
	}
	shared, others := inCommon(all)
	for _, name := range sharedFiles {
		if slices.Contains(others, name) {
			return nil, fmt.Errorf("the file %s differs between the directories in %s, so it is unclear which one a new node needs: make them equal", name, filepath.Join(r.Dir, NodesDir))
		}
	}
	result.Unshared = append(result.Unshared, others...)
	return shared, nil
}

// backupTarget matches the lines of backup.env with which one node uploads backups.
var backupTarget = regexp.MustCompile(`(?m)^(BACKUP_TO|SPOOLER_BACKUP_EVERY|RCLONE_\w+)=.*\n?`)

// isOwnFile reports whether each node gets its own version of a file in its directory.
func isOwnFile(name string) bool {
	isTLSFile := name == certs.CertificateFile || name == certs.KeyFile || name == certs.AuthorityFile
	return isTLSFile || name == configFile || filepath.Dir(name) == apiDir
}

// inCommon returns the files that are the same in all sets, and the sorted names of the others.
func inCommon(sets []map[string][]byte) (common map[string][]byte, others []string) {
	common = map[string][]byte{}
	for _, set := range sets {
		for name, data := range set {
			lacksIt := func(other map[string][]byte) bool {
				theirs, found := other[name]
				return !found || !bytes.Equal(theirs, data)
			}
			if slices.ContainsFunc(sets, lacksIt) {
				others = append(others, name)
			} else {
				common[name] = data
			}
		}
	}
	slices.Sort(others)
	return common, slices.Compact(others)
}

func writeFiles(dir string, files map[string][]byte) error {
	for name, data := range files {
		path := filepath.Join(dir, name)
		if err := durable.MakeDir(filepath.Dir(path)); err != nil {
			return err
		}
		if err := durable.WriteFile(path, data); err != nil {
			return err
		}
	}
	return nil
}

// writeNode builds a node's directory under a temporary name, and then renames it.
func (r Request) writeNode(n Node, result Result, ca *certs.Authority, shared map[string][]byte) error {
	dir, err := os.MkdirTemp(filepath.Join(r.Dir, NodesDir), ".unfinished-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := r.certify(dir, n, result, ca); err != nil {
		return err
	}
	if err := writeFiles(dir, shared); err != nil {
		return err
	}
	config := r.refreshConfig(result.config(n), dir, n, result)
	if err := durable.WriteFile(filepath.Join(dir, configFile), []byte(config)); err != nil {
		return err
	}
	return os.Rename(dir, r.dirOf(n))
}
