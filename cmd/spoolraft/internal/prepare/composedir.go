package prepare

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/certs"
	"github.com/spoolraft/spoolraft/internal/disk/durable"
)

// composeDir is the subdirectory of a prepared directory that has a Compose project for each node:
//
//	compose.yaml
//	backup.env        which Compose reads itself
//	private/node/     a copy of the node's other files
//	private/trusted/  the CAs for its backups, whose container gets no private key
//
// A copy belongs to whoever made it, and the containers run as another user. So everybody may read what is
// inside "private", but only the owner may enter that directory. Docker mounts its subdirectories as root.
const composeDir = "compose"

const (
	composeFile = "compose.yaml"
	privateDir  = "private"

	mountedDirMode  = 0o755
	mountedFileMode = 0o644
)

func (r Request) projectOf(name string) string { return filepath.Join(r.Dir, composeDir, name) }

// writeProjects saves the options, and brings each node's Compose project up to date.
func (r Request) writeProjects(before Layout, result *Result) error {
	if err := result.Compose.saveIn(r.Dir); err != nil {
		return err
	}
	added := r.addedFiles(before.Nodes, result)
	for _, n := range result.Nodes {
		err := r.writeProject(n, result.Compose)
		if err == nil && !before.has(n.Name) {
			err = writeFiles(r.projectOf(n.Name), added)
		}
		if err != nil {
			return fmt.Errorf("cannot write %s: %w", r.projectOf(n.Name), err)
		}
	}
	return nil
}

// addedFiles returns the files that the operator has added to the projects of all these nodes, such as compose.override.yaml.
func (r Request) addedFiles(nodes []Node, result *Result) map[string][]byte {
	var all []map[string][]byte
	for _, n := range nodes {
		files, _ := readFiles(r.projectOf(n.Name)) // The project may not exist yet.
		maps.DeleteFunc(files, func(name string, _ []byte) bool {
			return name == composeFile || name == backupFile || strings.HasPrefix(name, privateDir+string(filepath.Separator))
		})
		all = append(all, files)
	}
	common, others := inCommon(all)
	result.Unshared = append(result.Unshared, others...)
	return common
}

func (r Request) writeProject(n Node, options Compose) error {
	project := r.projectOf(n.Name)
	private := filepath.Join(project, privateDir)
	files, err := readFiles(r.dirOf(n))
	if err != nil {
		return err
	}
	backupEnv := files[backupFile]
	delete(files, backupFile)
	files[configFile] = fmt.Appendf(nil, "# This is a copy, which \"spoolraft cluster prepare\" rewrites. Edit %s.\n%s", settingsFileName, files[configFile])
	trusted := slices.Concat(files[certs.AuthorityFile], []byte("\n"), files[filepath.Join(apiDir, certs.AuthorityFile)])
	compose, err := options.file(n, trusted)
	if err != nil {
		return err
	}
	// Close the directory before any key is written into it.
	if err := makeDirWithMode(private, 0o700); err != nil {
		return err
	}
	return errors.Join(
		writeMounted(filepath.Join(private, "node"), files),
		writeMounted(filepath.Join(private, "trusted"), map[string][]byte{certs.AuthorityFile: trusted}),
		durable.WriteFile(filepath.Join(project, backupFile), backupEnv),
		durable.WriteFile(filepath.Join(project, composeFile), compose),
	)
}

// readFiles returns the files under dir that are not hidden, by their relative paths. It follows links.
func readFiles(dir string) (map[string][]byte, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		var inner map[string][]byte
		if info.IsDir() {
			inner, err = readFiles(path)
		} else {
			files[e.Name()], err = os.ReadFile(path)
		}
		if err != nil {
			return nil, err
		}
		for name, data := range inner {
			files[filepath.Join(e.Name(), name)] = data
		}
	}
	return files, nil
}

// writeMounted makes dir hold exactly these files, readable by every user. It keeps the directories
// themselves, because a container may have mounted them.
func writeMounted(dir string, files map[string][]byte) error {
	if err := writeFiles(dir, files); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		path := filepath.Join(dir, name)
		_, isWanted := files[filepath.FromSlash(name)]
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.Chmod(path, mountedDirMode)
		case isWanted:
			return os.Chmod(path, mountedFileMode)
		}
		return os.Remove(path)
	})
}

func makeDirWithMode(dir string, mode fs.FileMode) error {
	if err := durable.MakeDir(dir); err != nil {
		return err
	}
	return os.Chmod(dir, mode)
}
