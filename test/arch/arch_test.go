package arch

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/testtier"
)

const module = "github.com/spoolraft/spoolraft"

// pkg is the output of `go list` for one package.
type pkg struct {
	ImportPath string
	Dir        string
	Doc        string
	GoFiles    []string
	TestGoFiles, XTestGoFiles,
	CgoFiles, IgnoredGoFiles []string
	Imports, TestImports, XTestImports []string
}

// name returns the package's path relative to the module.
func (p *pkg) name() string { return strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, module), "/") }

func topOf(name string) string {
	top, _, _ := strings.Cut(name, "/")
	return top
}

// goList runs `go list` once for all tests, because each run takes a second.
var goList = sync.OnceValues(exec.Command("go", "list", "-json", module+"/...").Output)

func list(t *testing.T) []*pkg {
	t.Helper()
	testtier.NeverCache()
	out, err := goList()
	if err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			t.Fatalf("go list: %v\n%s", err, exit.Stderr)
		}
		t.Fatal(err)
	}
	var pkgs []*pkg
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		p := new(pkg)
		if err := dec.Decode(p); errors.Is(err, io.EOF) {
			return pkgs
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
}

// mayImport has a row for each directory at the top level, with the others that it may import. Imports go in one
// direction, so that each part can be read, tested and replaced without those above it.
var mayImport = map[string][]string{
	"cmd":      {"httpapi", "channel", "cluster", "snapshot", "fsm", "client", "internal"},
	"httpapi":  {"channel", "fsm", "internal"},
	"channel":  {"fsm", "internal"},
	"cluster":  {"snapshot", "fsm", "internal"},
	"snapshot": {"fsm", "internal"},
	"fsm":      {"internal"},
	"internal": nil,
	"client":   nil,
	"jepsen":   nil, // The fault harness could not detect a bug in code that it shared with the server.
	"docs":     nil, // The examples use only HTTP, like a reader's own program.
	"test":     nil, // Its helpers import no part, so that the tests of any part can use them.
	"clients":  nil,
	"deploy":   nil,
	"tools":    nil,
}

func TestTheTopLevelHasOnlyTheKnownDirectories(t *testing.T) {
	testtier.NeverCache()
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}
	built := []string{"bin", "dist", "node_modules", "out"}
	for _, entry := range entries {
		_, known := mayImport[entry.Name()]
		isSource := entry.IsDir() && !strings.HasPrefix(entry.Name(), ".") && !slices.Contains(built, entry.Name())
		if isSource && !known {
			t.Errorf("%s is a new directory at the top level: move it into the part that owns it", entry.Name())
		}
	}
}

// helpers is the directory of the tests' helpers. Besides tests, only the programs in testPrograms may import them.
const helpers = "test/support"

var testPrograms = []string{"jepsen", "cluster/internal/sim"}

func TestImportDirections(t *testing.T) {
	for _, p := range list(t) {
		top := topOf(p.name())
		isTestProgram := slices.ContainsFunc(testPrograms, func(program string) bool { return matches(p.name(), program) })
		imports := p.Imports
		if top == "jepsen" {
			imports = slices.Concat(p.Imports, p.TestImports, p.XTestImports)
		}
		for _, path := range imports {
			name, ours := strings.CutPrefix(path, module+"/")
			allowed := topOf(name) == top || slices.Contains(mayImport[top], topOf(name))
			helpsTest := isTestProgram && matches(name, helpers)
			if ours && !allowed && !helpsTest {
				t.Errorf("%s imports %s; it may import only %v of ours", p.name(), name, mayImport[top])
			}
		}
	}
}

func TestInternalHasOnlyTheProductsLibraries(t *testing.T) {
	linked, err := exec.Command("go", "list", "-deps", module+"/cmd/spoolraft").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range list(t) {
		if topOf(p.name()) == "internal" && !slices.Contains(strings.Fields(string(linked)), p.ImportPath) {
			t.Errorf("the server does not use %s: move it to %s, or delete it", p.name(), helpers)
		}
	}
}

// nodeParts lists the packages under cluster/internal that make up a node. Each package may import only
// the packages before it in the list, so that it can be read and tested without the later ones.
var nodeParts = []string{
	"scratch", "waits", "seam", "simnet", "health", "peer", "stalecopy", "publish", "lifecycle", "raftview", "replica", "mesh", "parttest", "propose", "logtime", "versions",
	"capacity", "admission", "permissions", "snapshotter", "repair", "leadership", "meeting", "membership",
}

// maxClusterFiles limits the size of package cluster, which should only connect the packages in
// nodeParts.
const maxClusterFiles = 30

func TestThePartsOfANodeAreLayered(t *testing.T) {
	for _, p := range list(t) {
		if p.name() == "cluster" && len(p.GoFiles) > maxClusterFiles {
			t.Errorf("cluster has %d source files, more than %d: move a subject into a part", len(p.GoFiles), maxClusterFiles)
		}
		part, ok := strings.CutPrefix(p.name(), "cluster/internal/")
		if !ok || matches(part, "sim") { // The simulator runs whole nodes.
			continue
		}
		layer := slices.Index(nodeParts, part)
		if layer < 0 {
			t.Errorf("%s is not in nodeParts: give it a place in the order", p.name())
			continue
		}
		for _, path := range slices.Concat(p.Imports, p.TestImports) {
			other, isPart := strings.CutPrefix(path, module+"/cluster/internal/")
			if isPart && !slices.Contains(nodeParts[:layer], other) {
				t.Errorf("%s imports %s, which is not before it in nodeParts", p.name(), other)
			}
		}
	}
}

// onlyIn restricts some imports, mostly third-party modules, to the directories listed in the field "in".
// If that field is empty, no package may use the import. Tests are exempt.
var onlyIn = []struct{ path, in, reason string }{
	{"github.com/hashicorp/", "cluster", "what raft's errors and gossip's events mean is decided in one place"},
	{"go.etcd.io/bbolt", "cluster", "the log is written by raft's stores alone"},
	{"github.com/labstack/", "httpapi", "the router is a detail of the public API"},
	{"github.com/spf13/", "cmd", "a library has no flags"},
	{module + "/client", "cmd", "the server calls no server, and the harness judges with a client of its own"},
	{"github.com/anishathalye/porcupine", "jepsen", "the checkers belong to the harness"},
	{module + "/fsm/model", "cluster/internal/sim", "the model is what tests compare the machine with"},
	{module + "/fsm/worklimit", "fsm cluster/internal/sim", "the limits on an entry's work are rules of the log"},
	{"unsafe", "httpapi cluster fsm/internal/compress internal/jsonscan cmd/spoolraft/internal/proctree", "a payload is taken from a body or a log entry, compressed and validated as JSON, without a copy, and some system calls take a pointer"},
	{"github.com/klauspost/", "fsm/internal/compress channel/kafka", "the stored format of payloads is decided in one place, and so is that of dead letters"},
	{"github.com/twmb/", "channel/kafka test/support/kafkatest", "what an offset means is decided in one place"},
	{"go.opentelemetry.io/otel/sdk", "cmd", "what becomes of spans is up to the program"},
	{"go.opentelemetry.io/otel/exporters", "cmd", "the same"},
	{"github.com/redis/", "channel/redis", "a store of claims is known by what it promises, not by what is behind it"},
	{"C", "", "the binary is plain, static Go"},
}

func TestThirdPartyImportsAreConfined(t *testing.T) {
	for _, p := range list(t) {
		for _, path := range p.Imports {
			for _, rule := range onlyIn {
				allowed := slices.ContainsFunc(strings.Fields(rule.in), func(in string) bool { return matches(p.name(), in) })
				if matches(path, rule.path) && !allowed {
					t.Errorf("%s imports %s, only %q may: %s", p.name(), path, rule.in, rule.reason)
				}
			}
		}
	}
}

// matches reports whether path equals rule or is a subpackage of it.
func matches(path, rule string) bool {
	return path == rule || strings.HasPrefix(path, strings.TrimSuffix(rule, "/")+"/")
}

// pure lists all packages that the state machine may import. The state machine uses no clock,
// randomness, I/O or concurrency, so that nodes that apply the same log reach the same state.
// Add a package only if it uses none of these either. Package time is allowed only for its
// durations, which TestMachineSource enforces.
var pure = []string{
	"bytes", "cmp", "crypto/hmac", "crypto/sha256", "encoding/base64", "encoding/binary", "encoding/hex", "errors", "fmt", "hash/crc32", "iter",
	"maps", "math", "math/bits", "regexp", "slices", "sort", "strconv", "strings", "time", "unicode/utf8",
	"github.com/tidwall/btree", module + "/internal/decode",
	module + "/fsm/internal/ascending", module + "/fsm/internal/reason", module + "/fsm/internal/table", module + "/fsm/internal/tree",
	module + "/fsm/internal/compress", // Applying a command only expands payloads, which has one possible result.
	module + "/fsm/worklimit",         // Only the simulator changes it.
	module + "/fsm/internal/mac",      // It reuses hashers, but the sum depends only on the arguments.
	"encoding/json",                   // It reuses buffers in the same way. What it reads of a schedule decides the result of no command.
}

// inMachine reports whether the package is part of the state machine.
func (p *pkg) inMachine() bool {
	usesPools := p.name() == "fsm/internal/compress" || p.name() == "fsm/internal/mac" // See [pure].
	isContainer := strings.HasPrefix(p.name(), "fsm/internal/") && !usesPools
	return p.name() == "fsm" || p.name() == "internal/decode" || isContainer
}

func TestMachineIsPure(t *testing.T) {
	for _, p := range list(t) {
		if !p.inMachine() {
			continue
		}
		for _, path := range p.Imports {
			if !slices.Contains(pure, path) {
				t.Errorf("%s imports %s, which is not known to be free of clocks, randomness, input, output and concurrency", p.name(), path)
			}
		}
	}
}

// The reference tells users that they can copy the Go client's directory into their own module.
func TestClientHasNoDependencies(t *testing.T) {
	project := t.TempDir()
	copied := os.CopyFS(filepath.Join(project, "client"), os.DirFS("../../client"))
	if err := errors.Join(copied, os.WriteFile(filepath.Join(project, "go.mod"), []byte("module shop\ngo 1.27.0\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	build := exec.Command("go", "build", "./...")
	build.Dir, build.Env = project, append(os.Environ(), "GOPROXY=off", "GOWORK=off")
	if out, err := build.CombinedOutput(); err != nil {
		t.Errorf("a copy of the client does not compile with the standard library alone: %v\n%s", err, out)
	}
}

// Every package must have a package comment that explains its purpose.
func TestDocs(t *testing.T) {
	for _, p := range list(t) {
		if p.Doc == "" && len(p.GoFiles) > 0 {
			t.Errorf("%s has no package comment", p.name())
		}
	}
}
