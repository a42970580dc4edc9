package settings

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/spoolraft/spoolraft/channel/host"
	"github.com/spoolraft/spoolraft/cluster"
	"github.com/spoolraft/spoolraft/cluster/member"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/textfile"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/budget"
	"github.com/spoolraft/spoolraft/internal/nearmiss"
)

// Config is the configuration of the serve command.
type Config struct {
	NodeID       string
	Data         string
	HTTP         string
	Peer         string
	Gossip       string
	Advertise    string
	Join         []string
	Expect       int
	Bootstrap    string
	Upgrade      string
	LogStore     string
	MaxPayload   int
	Memory       budget.Size
	ScrubRate    budget.Size
	Quotas       fsm.Quotas
	LogLevel     slog.Level
	AccessLog    bool
	Faults       bool
	Pprof        bool
	MetricsNames bool
	Queues       string
	Egress       host.Egress
	SQS          SQS
	Security

	// [Config.Resolve] sets the remaining fields.
	Private    bool             // whether to listen for peers on loopback only; see [cluster.Config.Private]
	UnusedData string           // the file's data directory, if a flag or a variable names another one
	Proxies    *httpapi.Proxies // TrustedProxies, parsed
	Emptied    []string         // security settings that were given an empty value
	Misspelt   []string         // environment variables that look like settings but match none
}

// The default listen addresses and limits.
const (
	DefaultHTTP   = ":8080"
	defaultPeer   = ":7000"
	defaultGossip = ":7946"

	defaultMaxPayload = 1 << 20
	minMemory         = budget.Size(64 << 20)
)

const (
	// DefaultQueues is the default directory for queue files. It is the same as in Spooler's local container
	// image.
	DefaultQueues = "/etc/spooler/queues.d"
	// QueuesUsage describes --queues.
	QueuesUsage = "`directory` whose files declare queues (NAME.yaml or NAME.yml), topics (NAME.topic.yaml) and schedules (NAME.schedule.yaml); existing queues and topics stay unchanged (default " + DefaultQueues + ", if it exists)"
)

// invalidError describes an invalid configuration in one line.
type invalidError struct{ text string }

func (e invalidError) Error() string { return e.text }

// ExitCode returns the exit code for usage errors.
func (invalidError) ExitCode() int { return 2 }

// Errorf returns an [invalidError].
func Errorf(format string, args ...any) error {
	return invalidError{fmt.Sprintf(format, args...)}
}

const (
	envPrefix   = "SPOOLRAFT_"
	flagConfig  = "config"
	flagUpgrade = "upgrade"
)

// AddFlags adds the flags of the serve command. Each flag can also be set by an environment variable and,
// except for --config and --upgrade, by a key in the configuration file.
func (c *Config) AddFlags(f *pflag.FlagSet) {
	f.StringVar(&c.NodeID, "node-id", "", "permanent name of this node, unique in the cluster (required)")
	f.StringVar(&c.Data, "data", "", "data `directory` for the Raft log and snapshots (required)")
	f.StringVar(&c.HTTP, "http", DefaultHTTP, "listen `address` of the HTTP API; with --insecure-any-key, the default is on 127.0.0.1")
	f.StringVar(&c.Peer, "peer", defaultPeer, "listen `address` for Raft and forwarded requests; a new single node binds to 127.0.0.1 unless --peer, --gossip or --advertise is set")
	f.StringVar(&c.Gossip, "gossip", defaultGossip, "listen `address` for gossip, TCP and UDP; a new single node binds to 127.0.0.1 unless --peer, --gossip or --advertise is set")
	f.StringVar(&c.Advertise, "advertise", "", "host[:port] at which the other nodes reach --peer (default: a private address of this machine, or else the one that routes to --join)")
	f.StringSliceVar(&c.Join, "join", nil, "gossip addresses (host:port) of the cluster's nodes, separated by commas; may include this node")
	f.IntVar(&c.Expect, "expect", 0, "number of nodes that bootstrap the cluster; required with --join, otherwise 1")
	f.StringVar(&c.Bootstrap, "bootstrap", "auto", "`mode` in which nodes without data create a cluster if they find none: auto, as soon as --expect of them meet, or manual, only with spoolraft cluster bootstrap")
	f.StringVar(&c.Upgrade, flagUpgrade, "auto", "`mode` in which an upgrade becomes permanent: auto, as soon as every node runs the new release, or manual, only with spoolraft cluster finish-upgrade; not allowed in the --config file")
	c.Security.addFlags(f)
	c.SQS.AddFlags(f, "listen `address` of the Amazon SQS API, such as :9324; it uses HTTPS if --tls is set (default: off)")
	f.StringVar(&c.LogStore, "log-store", "wal", "Raft log store: wal or bolt")
	f.IntVar(&c.MaxPayload, "max-payload", defaultMaxPayload, "maximum payload size in bytes, including attributes")
	f.TextVar(&c.Memory, "memory", budget.Size(0), "memory budget of the node, as a `size` such as 1700MiB (default: GOMEMLIMIT, or else 90% of the container's limit or 75% of the machine's memory)")
	f.TextVar(&c.ScrubRate, "scrub-rate", budget.Size(cluster.DefaultScrubRate), "`size` of the payloads on disk that the node checks for damage each second (0: none)")
	f.Uint64Var(&c.Quotas.MaxMessages, "max-messages", 0, "message quota of the default spool, applied at bootstrap only; change it with spoolraft spool update (0: unlimited)")
	f.Uint64Var(&c.Quotas.MaxDataBytes, "max-data-bytes", 0, "payload quota of the default spool in bytes, applied at bootstrap only (0: unlimited)")
	f.Uint64Var(&c.Quotas.MaxDedupKeys, "max-dedup-keys", 0, "deduplication key quota of the default spool, applied at bootstrap only (0: unlimited)")
	f.TextVar((*logLevel)(&c.LogLevel), "log-level", logLevel(slog.LevelInfo), "minimum log `level`: debug, info, warn or error")
	f.BoolVar(&c.AccessLog, "access-log", false, "log every API request, without keys, tokens or payloads")
	f.BoolVar(&c.MetricsNames, "metrics-names", true, "include the names of spools, queues and channels in /metrics, which requires no API key; only a request with a key gets those of schedules")
	f.BoolVar(&c.Pprof, "pprof", false, "serve Go's profiles at /debug/pprof/ of the API, to admin keys only")
	f.BoolVar(&c.Faults, "faults", false, "enable fault injection for testing clients; never use it in production")
	f.StringVar(&c.Queues, "queues", "", QueuesUsage)
	f.Var(&c.Egress, "channel-allow", "allowlist of `servers` for the HTTP steps and Kafka token requests of channels: hosts, host:port pairs or networks, separated by commas (default: all except link-local addresses and this cluster)")
	f.String(flagConfig, "", "YAML configuration `file` whose keys are the names of these flags")
}

// Resolve completes and validates the configuration. The order of precedence is flag,
// environment, file, default.
func (c *Config) Resolve(f *pflag.FlagSet) error {
	if err := fromEnv(f); err != nil {
		return err
	}
	if err := c.fromFile(f); err != nil {
		return err
	}
	return c.complete(f)
}

// FromFiles returns the configuration of a node whose configuration file has the settings of all these files.
// The node gets its data directory from elsewhere. The environment has no effect.
func FromFiles(files ...textfile.Text) (*Config, error) {
	c, f := newConfig()
	c.Data = "data"
	for _, text := range files {
		if err := c.fromText(f, text); err != nil {
			return nil, err
		}
	}
	return c, c.complete(f)
}

// WithoutFlags returns the settings from the environment and the configuration file. It ignores
// invalid settings, because the running node may have been started with flags that override them.
func WithoutFlags() *Config {
	c, f := newConfig()
	_ = fromEnv(f)
	_ = c.fromFile(f)
	return c
}

func newConfig() (*Config, *pflag.FlagSet) {
	c, f := new(Config), pflag.NewFlagSet("serve", pflag.ContinueOnError)
	c.AddFlags(f)
	term.TakeDecimals(f)
	return c, f
}

// complete validates the settings that f has set, and applies the defaults that depend on them.
func (c *Config) complete(f *pflag.FlagSet) error {
	if err := c.check(); err != nil {
		return err
	}
	c.Misspelt = misspelt(f)
	for _, name := range []string{"tls", "peer-tls", "gossip-keys"} {
		if f.Changed(name) && f.Lookup(name).Value.String() == "" {
			c.Emptied = append(c.Emptied, name)
		}
	}
	c.Private = c.Expect == 1 && len(c.Join) == 0 && !f.Changed("peer") && !f.Changed("gossip") && !f.Changed("advertise")
	return c.checkSecurity(f.Changed("http"))
}

// logLevel is a slog.Level that also accepts the common spelling "warning".
type logLevel slog.Level

// MarshalText implements [encoding.TextMarshaler].
func (l logLevel) MarshalText() ([]byte, error) { return slog.Level(l).MarshalText() }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (l *logLevel) UnmarshalText(text []byte) error {
	if strings.EqualFold(string(text), "warning") {
		text = []byte("warn")
	}
	if (*slog.Level)(l).UnmarshalText(text) != nil {
		return errors.New("must be debug, info, warn or error")
	}
	return nil
}

// EnvName returns the environment variable that sets a flag of the serve command.
func EnvName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fromEnv sets the flags that were not given. It goes on after a mistake, and returns the first.
func fromEnv(f *pflag.FlagSet) (first error) {
	known := variablesOf(f)
	f.VisitAll(func(flag *pflag.Flag) {
		if !flag.Changed {
			first = cmp.Or(first, fromVariable(f, flag.Name, known))
		}
	})
	return first
}

func fromVariable(f *pflag.FlagSet, flag string, known []string) error {
	name := EnvName(flag)
	text, err := nearmiss.Getenv(name, known...)
	if err != nil {
		return Errorf("%v", err)
	}
	if text == "" {
		return nil
	}
	if err := f.Set(flag, text); err != nil {
		return Errorf("%s is %q: %s", name, text, valueError(err))
	}
	return nil
}

func (c *Config) fromFile(f *pflag.FlagSet) error {
	path := f.Lookup(flagConfig).Value.String()
	if path == "" {
		return nil
	}
	text, err := textfile.Read(path)
	if err != nil {
		return Errorf("cannot read the configuration file: %s", err)
	}
	return c.fromText(f, text)
}

func (c *Config) fromText(f *pflag.FlagSet, text textfile.Text) error {
	path := text.File
	documents, err := text.Settings()
	if err != nil {
		return invalidError{err.Error()}
	}
	if len(documents) == 0 {
		return nil
	}
	if later := slices.Concat(documents[1:]...); len(later) > 0 {
		return Errorf("%s has settings after a --- line, which would be ignored (%s on line %d): remove the --- line", path, later[0].Name, later[0].Line)
	}
	for _, setting := range documents[0] {
		if setting.Name == "data" && f.Changed("data") && setting.Value.Value != c.Data {
			c.UnusedData = setting.Value.Value
		}
		if err := fromSetting(f, setting); err != nil {
			return Errorf("%s:%d: %s", path, setting.Line, err)
		}
	}
	return nil
}

func fromSetting(f *pflag.FlagSet, s textfile.Setting) error {
	flag := f.Lookup(s.Name)
	if flag == nil || s.Name == flagConfig || s.Name == "help" {
		return fmt.Errorf("there is no setting %+q; the names are those of the flags, such as node-id", s.Name)
	}
	if s.Name == flagUpgrade {
		return fmt.Errorf("an earlier release would not start with %s in this file, which would prevent a rollback: set %s in the environment instead", s.Name, EnvName(s.Name))
	}
	text, err := FlagText(s.Value)
	switch {
	case err != nil:
		return fmt.Errorf("%s %w", s.Name, err)
	case flag.Changed:
		return nil
	case s.Value.Tag == "!!null" && text != "":
		return fmt.Errorf("%s is %s, which means no value in YAML: remove the line, or put the value in quotes", s.Name, text)
	}
	if err := f.Set(s.Name, text); err != nil {
		return fmt.Errorf("%s is %q: %s", s.Name, text, valueError(err))
	}
	return nil
}

// FlagText returns a YAML value as flag text. It joins the items of a list with commas.
func FlagText(node *yaml.Node) (string, error) {
	switch node.Kind {
	case yaml.ScalarNode:
		return node.Value, nil
	case yaml.SequenceNode:
		items := make([]string, len(node.Content))
		for i, item := range node.Content {
			if item.Kind != yaml.ScalarNode {
				return "", errors.New("must be a value or a list of values")
			}
			items[i] = item.Value
		}
		return strings.Join(items, ","), nil
	default:
		return "", errors.New("must be a value or a list of values")
	}
}

// valueError returns why a flag value is invalid, without the prefix that pflag adds.
func valueError(err error) string {
	var bad *pflag.InvalidValueError
	if errors.As(err, &bad) && errors.Unwrap(bad) != nil {
		err = errors.Unwrap(bad)
	}
	if number, ok := errors.AsType[*strconv.NumError](err); ok {
		return number.Err.Error()
	}
	return err.Error()
}

func (c *Config) check() error {
	switch {
	case c.NodeID == "":
		return Errorf("--node-id is required: give each node a unique, permanent name such as n1")
	case !member.ValidNode(c.NodeID):
		return Errorf("--node-id %q must be 1 to 63 letters, digits, dots, dashes and underscores, with a letter or digit first", c.NodeID)
	case c.Data == "":
		return Errorf("--data is required: use a persistent directory such as /var/lib/spoolraft")
	case c.LogStore != "wal" && c.LogStore != "bolt":
		return Errorf("--log-store %q must be wal or bolt", c.LogStore)
	case c.Bootstrap != "auto" && c.Bootstrap != "manual":
		return Errorf("--bootstrap %q must be auto or manual", c.Bootstrap)
	case c.Upgrade != "auto" && c.Upgrade != "manual":
		return Errorf("--upgrade %q must be auto or manual", c.Upgrade)
	case c.MaxPayload < 1 || c.MaxPayload > fsm.MaxPayloadBytes:
		return Errorf("--max-payload %d must be 1 to %d bytes", c.MaxPayload, fsm.MaxPayloadBytes)
	case c.Memory != 0 && c.Memory < minMemory:
		return Errorf("--memory %s must be at least %s, which an empty node needs", c.Memory, minMemory)
	}
	if err := c.checkAddresses(); err != nil {
		return err
	}
	if err := c.SQS.Check(); err != nil {
		return err
	}
	return c.checkExpect()
}

func (c *Config) checkAddresses() error {
	for _, a := range []struct{ flag, address string }{{"http", cmp.Or(c.HTTP, DefaultHTTP)}, {"peer", c.Peer}, {"gossip", c.Gossip}, {"https", cmp.Or(c.HTTPS, DefaultHTTPS)}} {
		if !ValidListen(a.address) {
			return Errorf("--%s %q must be host:port or :port", a.flag, a.address)
		}
	}
	for _, a := range c.Join {
		if host, _, err := net.SplitHostPort(a); err != nil || host == "" || !ValidListen(a) {
			return Errorf("--join %q must be host:port, with the port of that node's --gossip", a)
		}
	}
	if host, _, err := net.SplitHostPort(c.Advertise); err == nil && (host == "" || !ValidListen(c.Advertise)) {
		return Errorf("--advertise %q must be host or host:port", c.Advertise)
	}
	return nil
}

// ValidListen reports whether address has the form host:port or :port.
func ValidListen(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}

// checkExpect validates --expect and applies its default of 1. It returns an error if --join is set
// without --expect, because with the default, a joining node could bootstrap a second cluster on its own.
func (c *Config) checkExpect() error {
	switch {
	case c.Expect == 0 && len(c.Join) == 0:
		c.Expect = 1
	case c.Expect == 0:
		return Errorf("--expect is required with --join: set it to the number of nodes that bootstrap the cluster")
	case c.Expect < 0:
		return Errorf("--expect %d must be at least 1", c.Expect)
	}
	return nil
}
