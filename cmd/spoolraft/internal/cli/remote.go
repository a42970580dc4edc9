package cli

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
)

// remote holds the flags and state of a command that sends requests to a server.
type remote struct {
	api     string
	key     string
	context string
	spool   string
	json    bool
	timeout term.Seconds
	// contextInUse names the saved context whose cluster the command addresses, if any.
	contextInUse string
	// wholeTimeout is set if the user chose the timeout. It then limits a whole request, and otherwise only a stall.
	wholeTimeout time.Duration

	retryFor   time.Duration // how long to retry; if 0, the client only fails over to another node, and only if the failed attempt had no effect
	onRetry    func(*client.Error)
	onWarning  func(string)
	repeatable bool // whether to make receives, acks, nacks and the like safe to repeat, even if retryFor is 0
	answer     responseRecorder

	failIfUnreachable bool // see [client.Config]
	warnedOfSQS       bool // see [remote.warnOfSQSFields]

	// rejectedCertificate is the last such failure from which a client without retries failed over. The client returns
	// only the error of the last address.
	rejectedCertificate atomic.Pointer[client.Error]
}

const (
	defaultAPI = "http://127.0.0.1:8080"
	spoolUsage = "spool (namespace) to use (env SPOOLER_SPOOL)"
)

// command sets up a command that works on one spool. It is like [remote.spoolless], but also adds the
// --spool flag.
func (r *remote) command(c *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	c.Flags().StringVar(&r.spool, "spool", "default", spoolUsage)
	return r.spoolless(c, run)
}

const warnUninformed = `Warning: these nodes may not have learned of the change: %s.
Until such a node reaches the leader again, it uses the earlier API keys and channels to serve
reads with consistency=stale, and to run the http steps of channels. If a key or a secret has
leaked, stop or reconnect these nodes. Run spoolraft cluster status to see their state.
`

// spoolless sets up a command that needs no --spool flag. It adds the connection flags to c, and makes c
// create a client and pass it to the function run. If c gets the wrong number of arguments, the error
// shows its usage line.
func (r *remote) spoolless(c *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	f := c.Flags()
	f.StringVar(&r.api, "api", "", "API address; separate several nodes with commas for failover (env SPOOLER_API, default "+defaultAPI+")")
	f.StringVar(&r.key, "key", "", "API key; prefer SPOOLER_KEY, which does not show in the process list")
	f.StringVar(&r.context, "context", "", "saved context to use (see spoolraft context)")
	f.BoolVar(&r.json, "json", false, "print JSON")
	r.timeout = term.Seconds(30 * time.Second)
	f.Var(&r.timeout, "timeout", "timeout for one request, not counting a long poll; the default applies only while nothing is transferred")
	args := c.Args
	c.Args = func(c *cobra.Command, given []string) error {
		if err := args(c, given); err != nil {
			return exit.Usagef("wrong number of arguments (%d); usage: %s", len(given), c.UseLine())
		}
		return nil
	}
	r.completes(c)
	c.RunE = func(c *cobra.Command, given []string) error {
		r.onWarning = func(warning string) { noteWarning(c.ErrOrStderr(), warning) }
		api, err := r.client(c.Flags())
		if err != nil {
			return err
		}
		err = run(c, api, given)
		if nodes := r.answer.uninformed.Load(); nodes != nil {
			fmt.Fprintf(c.ErrOrStderr(), warnUninformed, *nodes)
		}
		if errors.Is(err, connectionRefused) {
			return fmt.Errorf("%w Start the server, or specify another node with --api or SPOOLER_API", err)
		}
		if r.answer.trusting != nil && errors.As(err, new(x509.UnknownAuthorityError)) {
			return fmt.Errorf("%w The saved context has its own CAs, which take precedence: change them with spoolraft context set", err)
		}
		return noQueue(c.Context(), api, err)
	}
	return c
}

func (r *remote) client(f *pflag.FlagSet) (*client.Client, error) {
	if err := r.settle(f); err != nil {
		return nil, err
	}
	if flag := f.Lookup("timeout"); flag != nil && flag.Changed && flag.Value == &r.timeout {
		r.wholeTimeout = time.Duration(r.timeout)
	}
	return r.clientOf(r.addresses())
}

// retry turns on retries for all clients that r creates afterwards. Those clients retry temporary failures
// for the duration d, and print a note to stderr for each retry.
func (r *remote) retry(d time.Duration, stderr io.Writer) {
	r.retryFor, r.onRetry = d, func(e *client.Error) {
		if e.Kind != client.RateLimited { // A rate limit is not a failure.
			term.Notef(stderr, "retrying: %s", term.OneLine(e))
		}
	}
}

func (r *remote) addresses() []string { return splitAddresses(r.api) }

func splitAddresses(list string) []string {
	return strings.Split(strings.ReplaceAll(list, " ", ""), ",")
}

func (r *remote) clientOf(nodes []string) (*client.Client, error) {
	if r.key == "" {
		return nil, exit.Usagef("no API key: set SPOOLER_KEY or --key")
	}
	for _, c := range r.key {
		if unicode.IsSpace(c) || !unicode.IsPrint(c) {
			return nil, exit.Usagef("the API key contains the character %U, which was probably copied by accident; check SPOOLER_KEY or --key", c)
		}
	}
	if r.timeout <= 0 {
		return nil, exit.Usagef("--timeout must be at least 1s")
	}
	onRetry := r.onRetry
	if r.retryFor == 0 && onRetry == nil {
		onRetry = r.noteFailover
	}
	api, err := client.New(client.Config{
		Nodes: nodes, InOrder: true, Key: r.key, Spool: r.spool,
		Timeout: r.wholeTimeout, StallTimeout: time.Duration(r.timeout), RetryFor: cmp.Or(r.retryFor, -1), OnRetry: onRetry,
		Repeatable: r.repeatable, OnWarning: r.onWarning, FailIfUnreachable: r.failIfUnreachable,
		Transport: &r.answer,
	})
	if err != nil {
		return nil, exit.UsageError{Text: err.Error()}
	}
	return api, nil
}

func (r *remote) noteFailover(e *client.Error) {
	if errors.As(e, new(*tls.CertificateVerificationError)) {
		r.rejectedCertificate.Store(e)
	}
}

// transport is the HTTP transport that the commands share.
var transport = newTransport(nil)

// trustingTransport is a transport with the CAs that it trusts, which are the system's if roots is nil.
type trustingTransport struct {
	http.RoundTripper
	roots *x509.CertPool
}

// newTransport returns a transport whose dial timeout is short, because the client can try another node.
func newTransport(roots *x509.CertPool) *trustingTransport {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{RootCAs: roots}
	t.DialContext = (&net.Dialer{Timeout: 3 * time.Second}).DialContext
	t.MaxIdleConns, t.MaxIdleConnsPerHost = 0, 10_000 // Keep enough idle connections for all concurrent jobs of "spoolraft work".
	t.IdleConnTimeout = time.Minute                   // This is shorter than the server's idle timeout, so the client closes an idle connection before the server does.
	return &trustingTransport{client.NewTransport(t), roots}
}

// responseRecorder is an HTTP transport that keeps the body of the last response. The --json flag prints
// that body as it is, so that the output includes fields that this version of the CLI does not know.
// Payloads and backups are not recorded.
type responseRecorder struct {
	body atomic.Pointer[bytes.Buffer]
	// uninformed names the nodes that may have missed a change of permissions, if a response has listed any.
	uninformed atomic.Pointer[string]
	// sqsOmitted is set if a response had a message of which SQS consumers see more.
	sqsOmitted atomic.Bool
	// diskReserve is the disk reserve of the node that has sent the last backup.
	diskReserve atomic.Uint64

	trusting *trustingTransport // replaces the shared transport if the saved context (see "spoolraft context") has its own CAs
}

// trust makes later requests verify servers against the CA certificates in pem. It does nothing if pem is
// empty.
func (a *responseRecorder) trust(pem string) error {
	if pem == "" {
		return nil
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(pem)) {
		return errors.New("its CA certificate is invalid: save it again with spoolraft context set --ca")
	}
	a.trusting = newTransport(roots)
	return nil
}

// RoundTrip implements [http.RoundTripper].
func (a *responseRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	next := cmp.Or(a.trusting, transport)
	if r.Method == http.MethodHead {
		return next.RoundTrip(r) // The client sends HEAD requests in the background to find the leader. Do not record their responses.
	}
	res, err := next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if nodes := res.Header.Get("Spooler-Uninformed-Nodes"); nodes != "" {
		a.uninformed.Store(&nodes)
	}
	if reserve, err := strconv.ParseUint(res.Header.Get("Spooler-Disk-Reserve"), 10, 64); err == nil {
		a.diskReserve.Store(reserve)
	}
	if res.Header.Get("Spooler-Sqs-Omitted") != "" {
		a.sqsOmitted.Store(true)
	}
	if res.Header.Get("Content-Type") != "application/octet-stream" {
		body := new(bytes.Buffer) // Each response gets its own buffer, because a command may have concurrent requests.
		a.body.Store(body)
		res.Body = struct {
			io.Reader
			io.Closer
		}{io.TeeReader(res.Body, body), res.Body}
	}
	return res, nil
}

// printResponse prints the last response as JSON. If err is not nil, it returns err instead.
func (r *remote) printResponse(c *cobra.Command, err error) error {
	if err != nil {
		return err
	}
	return term.PrintJSON(c.OutOrStdout(), json.RawMessage(r.answer.body.Load().Bytes()))
}
