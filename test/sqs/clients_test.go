package sqs

import (
	"bufio"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/spoolraft/spoolraft/test/support/await"
	"github.com/spoolraft/spoolraft/test/support/testtool"
)

var allClients = flag.Bool("all-clients", false, "also run the clients that are slow to install, and leave every SDK its default number of attempts")

// client is one of the programs that clients/README.md describes.
type client struct {
	name string
	// install prepares the program and returns its command line.
	install func(t *testing.T) []string
	inCI    bool

	fifo, moves bool // whether the library supports FIFO queues, and whether it supports move tasks
	worker      bool // whether the program has the "work" command
	sdk         bool // whether the library is a current SDK and the program has the "send" command
}

var clients = []client{
	{name: "boto3-celery", install: python("requirements.txt"), inCI: true, fifo: true, moves: true, worker: true, sdk: true},
	{name: "boto3-query", install: python("requirements-query.txt"), inCI: true, fifo: true},
	{name: "javascript-sqs-consumer", install: javascript, inCI: true, fifo: true, moves: true, worker: true, sdk: true},
	{name: "java-spring", install: java, fifo: true, moves: true, worker: true, sdk: true},
	{name: "rust", install: rust, fifo: true, moves: true, sdk: true},
	{name: "aws-cli", install: awsCLI, fifo: true, moves: true},
	{name: "debian-aws-cli", install: debian("awscli python3-boto3", "/usr/bin/python3", "clients/python/scenario.py", "/usr/bin/aws"), fifo: true},
	{name: "debian-boto3-celery", install: debian("python3-boto3 python3-celery python3-pycurl", "/usr/bin/python3", "clients/python/scenario.py"), fifo: true, worker: true},
	{name: "debian-php", install: debian("php-cli php-xml php-async-aws-sqs", "php", "clients/php/scenario.php"), fifo: true},
	{name: "debian-ruby", install: debian("ruby-aws-sdk", "ruby", "-W0", "clients/ruby/scenario.rb")},
}

func chosenClients() []client {
	return slices.DeleteFunc(slices.Clone(clients), func(c client) bool { return !c.inCI && !*allClients })
}

func TestClients(t *testing.T) {
	t.Parallel()
	for _, c := range chosenClients() {
		t.Run(c.name, func(t *testing.T) {
			s, _ := connect(t).inNewSpool("")
			p := s.start(c)
			suffixes := []string{""}
			if c.fifo {
				suffixes = append(suffixes, ".fifo")
			}
			for _, suffix := range suffixes {
				p.ask("tour orders"+suffix, map[bool]string{false: "toured", true: "toured and moved"}[c.moves])
				do(t, s.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: new("dead-orders" + suffix)})
				refused(t, noQueue, s.GetQueueUrl, &sqs.GetQueueUrlInput{QueueName: new("orders" + suffix)})
				if c.worker {
					jobs := &queue{session: s, name: "jobs" + suffix}
					p.ask("work "+jobs.name, "flaky one three")
					await.UntilState(t, "the worker to delete its messages", func() (bool, nativeStats) {
						stats := jobs.stats()
						return stats.Total == 0 && stats.AckedTotal >= 3, stats
					})
				}
			}
			if c.sdk {
				s.run("a dropped response stores one message", func(s *session) {
					s.dropResponses(func(q *queue, bodies ...string) { p.in(s.T).send(q, bodies...) })
				})
			}
		})
	}
}

// program is a running client.
type program struct {
	t         *testing.T
	commands  io.Writer
	responses chan string
}

// start runs a client against the session's node until the test ends.
func (s *session) start(c client) *program {
	s.Helper()
	command := c.install(s.T)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = s.environment()
	if !*allClients {
		cmd.Env = append(cmd.Env, fmt.Sprint("AWS_MAX_ATTEMPTS=", maxAttempts))
	}
	cmd.Stderr, cmd.SysProcAttr = s.Output(), &syscall.SysProcAttr{Setpgid: true}
	commands, err := cmd.StdinPipe()
	check(s, err)
	out, err := cmd.StdoutPipe()
	check(s, err)
	check(s, cmd.Start())
	s.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // This also kills the client's workers. It fails only if all have exited.
		_ = cmd.Wait()
	})
	p := &program{s.T, commands, make(chan string, 100)}
	go func() {
		defer close(p.responses)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			p.responses <- lines.Text()
		}
	}()
	return p
}

// environment makes the session's node the endpoint of every AWS service.
func (s *session) environment() []string {
	return append(isolated(s.T), "AWS_ENDPOINT_URL="+s.node.sqs, "AWS_REGION="+region, "AWS_DEFAULT_REGION="+region,
		"AWS_ACCESS_KEY_ID="+s.credentials.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+s.credentials.SecretAccessKey)
}

// isolated returns environment variables with which a client finds no AWS account. The variables also send
// every request that is not for the loopback interface to a proxy, which fails the test.
func isolated(t *testing.T) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the client tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	home := t.TempDir()
	empty := filepath.Join(home, "empty")
	check(t, os.WriteFile(empty, nil, 0o600))
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "LANG=C.UTF-8", "PYTHONWARNINGS=ignore",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + empty, "AWS_SHARED_CREDENTIALS_FILE=" + empty,
		"http_proxy=" + proxy.URL, "https_proxy=" + proxy.URL, "no_proxy=127.0.0.1"}
}

func (p program) in(t *testing.T) *program {
	p.t = t
	return &p
}

func (p *program) ask(command, want string) {
	p.t.Helper()
	p.tell(command)
	p.expect(want)
}

func (p *program) tell(command string) {
	p.t.Helper()
	_, err := fmt.Fprintln(p.commands, command)
	check(p.t, err)
}

func (p *program) expect(want string) {
	p.t.Helper()
	patience := 5 * time.Minute
	if *allClients {
		patience *= 4 // The AWS CLI client starts a new process for each of the 30 requests of the "tour" command.
	}
	select {
	case got, running := <-p.responses:
		if got != want {
			p.t.Fatalf("the client responded %q, want %q (still running: %v)", got, want, running)
		}
	case <-time.After(patience):
		p.t.Fatalf("timed out waiting for the client to respond %q", want)
	}
}

func (p *program) send(q *queue, bodies ...string) {
	p.t.Helper()
	p.ask("send "+*q.url+" "+strings.Join(bodies, " "), "sent")
}

// outDir is where installed clients are kept between runs.
func outDir(t *testing.T, name string) string {
	dir, err := filepath.Abs(filepath.Join(root, "out", "sqs", name))
	check(t, err)
	return dir
}

// installations maps a script and its arguments to a function that runs the script only once.
var installations sync.Map

// installOnce runs an installation script on behalf of all tests, so that they do not each run it. It
// retries the script after a failure, because package registries fail now and then.
func installOnce(t *testing.T, script string, args ...string) {
	t.Helper()
	once, _ := installations.LoadOrStore(fmt.Sprint(script, args), sync.OnceValue(func() error {
		var out []byte
		var err error
		for _, pause := range []time.Duration{0, 5 * time.Second, 20 * time.Second} {
			time.Sleep(pause)
			install := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
			install.Env = testtool.Unhidden()
			if out, err = install.CombinedOutput(); err == nil {
				return nil
			}
		}
		return fmt.Errorf("the client could not be installed: %w\n%s", err, out)
	}))
	check(t, once.(func() error)())
}

// pinnedDir returns an installation directory whose name includes a hash of the lock file, so that a
// changed lock file gets a new directory.
func pinnedDir(t *testing.T, lockFile string) string {
	text, err := os.ReadFile(lockFile)
	check(t, err)
	return outDir(t, fmt.Sprintf("%s-%.6x", filepath.Base(filepath.Dir(lockFile)), sha256.Sum256(text)))
}

// virtualenv installs a requirements file and returns the directory of its programs.
func virtualenv(t *testing.T, requirements string) string {
	t.Helper()
	requirements = filepath.Join("clients", "python", requirements)
	dir := pinnedDir(t, requirements)
	installOnce(t, `[ -e "$2/installed" ] && exit
"$1" -m venv --clear "$2"
"$2/bin/pip" install -q --disable-pip-version-check --no-compile --no-deps -r "$3"
touch "$2/installed"`, testtool.Need(t, testtool.Python), dir, requirements)
	return filepath.Join(dir, "bin")
}

func python(requirements string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return []string{filepath.Join(virtualenv(t, requirements), "python"), "clients/python/scenario.py"}
	}
}

// pythonScript runs a script of clients/python with the current boto3.
func pythonScript(name string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		return []string{filepath.Join(virtualenv(t, "requirements.txt"), "python"), "clients/python/" + name}
	}
}

func awsCLI(t *testing.T) []string {
	command := python("requirements-cli.txt")(t)
	return append(command, command[0], "-m", "awscli")
}

// nodeModules installs the JavaScript programs of a directory in clients, and returns where they are.
func nodeModules(t *testing.T, name string) string {
	t.Helper()
	dir := pinnedDir(t, "clients/"+name+"/package-lock.json")
	installOnce(t, `mkdir -p "$2" && cp "clients/$3"/*.js* "$2"
[ -e "$2/installed" ] || "$1" --prefix "$2" ci --ignore-scripts --no-audit --no-fund
touch "$2/installed"`, testtool.Need(t, testtool.NPM), dir, name)
	return dir
}

func javascript(t *testing.T) []string {
	return []string{testtool.Need(t, testtool.Node), "--no-warnings", filepath.Join(nodeModules(t, "javascript"), "scenario.js")}
}

func java(t *testing.T) []string {
	testtool.Need(t, testtool.JavaCompiler)
	installOnce(t, `"$1" -B -ntp -q -f clients/java compile`, testtool.Need(t, testtool.Maven))
	dir := outDir(t, "java")
	return []string{testtool.Need(t, testtool.Java), "-XX:TieredStopAtLevel=1", "-cp", dir + "/classes:" + dir + "/libraries/*", "scenario.Scenario"}
}

func rust(t *testing.T) []string {
	dir := outDir(t, "rust")
	installOnce(t, `"$1" build -q --locked --manifest-path clients/rust/Cargo.toml --target-dir "$2"`, testtool.Need(t, testtool.Cargo), dir)
	return []string{filepath.Join(dir, "debug", "scenario")}
}

// debian returns an install function for a program that uses Debian's client libraries, which speak the
// query protocol. The function skips the test if the packages are not installed.
func debian(packages string, command ...string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		if testtool.Command(t, testtool.Dpkg, append([]string{"--status"}, strings.Fields(packages)...)...).Run() != nil {
			t.Skip("this client needs Debian 12 and: apt-get install ", packages)
		}
		return command
	}
}
