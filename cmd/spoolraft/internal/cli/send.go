package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/exit"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/imports"
	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/term"
	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi"
	"github.com/spoolraft/spoolraft/internal/duetime"
)

func sendCommand() *cobra.Command {
	return sendingCommand(toQueue, &cobra.Command{
		Use:        "send QUEUE [PAYLOAD]",
		Short:      "Send a message",
		GroupID:    groupMessages,
		SuggestFor: []string{"produce", "push", "put", "enqueue"},
		Long: `Send a message. The payload is the argument, a file, or standard input, which - also names.

If a response is lost, the command retries for --retry-for, and stores each message once.
With --dedup-key (an idempotency key), that also holds if you run it again within the
queue's deduplication window, which should be longer than --retry-for. Without a key,
--batch or --retry-for, the command fails at once if no node accepts a connection.

--lines sends each non-blank line as a message. --batch sends the items of a JSON batch,
{"items": [{"payload": "hello"}]}, or the output of recv --json. In both, --dedup-key
names the import, and each message gets a key derived from its content. You can then
correct the file and import it again without losing or duplicating a message.
See docs/guides/imports.md.

` + waitHelp + `

` + exitCodesHelp,
		Example: `  spoolraft send jobs 'hello'
  spoolraft send jobs --file order.json --dedup-key order-1
  spoolraft send jobs --lines --file orders.txt --dedup-key import-7
  spoolraft send jobs 'shipped' --group order-1 --attribute carrier=post
  spoolraft send exports 'report 7' --tenant acme
  spoolraft send exports 'report 7' --dedup-key report-7 --wait
  spoolraft send mails 'password reset' --priority 5
  spoolraft send reminders trial-42 --deliver-at 2027-03-01T09:00:00+01:00
  date | spoolraft send jobs --delay 15m`,
	})
}

func publishCommand() *cobra.Command {
	return sendingCommand(toTopic, &cobra.Command{
		Use:        "publish TOPIC [PAYLOAD]",
		Short:      "Publish a message to every queue that subscribes to a topic",
		GroupID:    groupMessages,
		SuggestFor: []string{"broadcast"},
		Long: `Store a copy of a message in every subscribed queue whose filter matches, or in none.
The payload, keys, retries, imports and exit codes are those of "spoolraft send", except
that the deduplication window is the topic's. See docs/guides/topics.md.`,
		Example: `  spoolraft publish orders 'two lamps' --dedup-key order-1042 --attribute type=paid
  spoolraft publish orders --lines --file orders.txt --dedup-key import-7`,
	})
}

// destination holds what differs between sending to a queue and publishing to a topic.
type destination struct {
	isTopic bool
	send    func(*client.Client, context.Context, string, client.Message) (client.Sent, error)
}

var (
	toQueue = destination{false, (*client.Client).Send}
	toTopic = destination{true, (*client.Client).Publish}
)

// sendingCommand gives c the flags and behavior that send and publish share.
func sendingCommand(to destination, c *cobra.Command) *cobra.Command {
	var (
		r          remote
		m          client.Message
		file       string
		many       imports.Flags
		attributes []string
		delay      term.Seconds
		deliverAt  string
		wait       waitFlags
		retryFor   = term.Seconds(repeatFor)
	)
	c.Args = cobra.RangeArgs(1, 2)
	f := c.Flags()
	f.StringVarP(&file, "file", "f", "", "file to read; - is standard input")
	many.Add(f)
	f.Var(&delay, "delay", "time before the message becomes visible")
	f.StringVar(&deliverAt, "deliver-at", "", "`time` at which the message becomes visible, with an offset, such as 2027-03-01T09:00:00+01:00")
	f.IntVar(&m.Priority, "priority", 0, priorityUsage)
	f.StringVar(&m.Key, "dedup-key", "", "deduplication (idempotency) key, or the name of an import; any text")
	f.StringVar(&m.KeyHash, "dedup-hash", "", "deduplication key given as a hash: the first 16 bytes of its SHA-256, in hex")
	f.StringVarP(&m.Group, "group", "g", "", "ordered group; its messages are delivered one at a time, in the order they were sent; each tenant has its own groups")
	f.StringArrayVarP(&attributes, "attribute", "a", nil, "attribute to deliver with the payload, as `NAME=VALUE`; repeat the flag for up to 32")
	f.StringVarP(&m.Tenant, "tenant", "t", "", "customer or class of work; tenants take turns, so that one's backlog does not delay the others")
	if !to.isTopic {
		f.BoolVar(&m.Handle, "handle", false, "print a handle with which the message can be inspected or canceled")
		wait.add(c)
	}
	f.Var(&retryFor, "retry-for", "how long to retry a send (0: no retries)")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if retryFor > 0 {
			r.retryFor = time.Duration(retryFor)
			hasKey := m.Key+m.KeyHash != "" // Without one, a retry may be impossible, so a slow attempt must get its time.
			if hasKey && !many.Many() && !c.Flags().Changed("timeout") {
				r.timeout = attemptTimeout
			}
			r.failIfUnreachable = !hasKey && !many.Batch() && !c.Flags().Changed("retry-for")
			r.onRetry = func(e *client.Error) {
				if !wait.began { // A retry of the wait sends nothing again.
					noteResend(c.ErrOrStderr(), e, hasKey)
				}
			}
		}
		return checkKey(c, &m)
	}
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		m.Delay = time.Duration(delay)
		if many.Many() && file == "" && slices.Equal(args[1:], []string{term.StandardStream}) {
			args = args[:1]
		}
		if err := setDeliverAt(&m, deliverAt); err != nil {
			return err
		}
		if err := setMetadata(&m, attributes); err != nil {
			return err
		}
		if err := wait.check(); err != nil {
			return err
		}
		if wait.on && (many.Many() || m.Handle) {
			return exit.Usagef("nothing was sent: --wait prints the result of one message, so it cannot be used with --lines, --batch or --handle")
		}
		if err := many.Check(args, m, r.json); err != nil {
			return err
		}
		if c.Flags().Changed("key") && m.Key+m.KeyHash == "" && mistakenForDedupKey(r.key) {
			term.Notef(c.ErrOrStderr(), "--key sets the API key and does not deduplicate; to store a message only once, use --dedup-key")
		}
		if many.Many() {
			many.RepeatsTimeouts = !c.Flags().Changed("retry-for") && !c.Flags().Changed("timeout")
			return imports.Run(c, api, imports.Target{Name: args[0], IsTopic: to.isTopic}, file, many, m, r.json)
		}
		payload, err := readPayload(c.InOrStdin(), args[1:], file)
		if err != nil {
			return err
		}
		m.Payload = payload
		imports.HashKey(&m)
		sent, err := to.send(api, c.Context(), args[0], m)
		if m.Delay > fsm.MaxDelaySeconds*time.Second {
			err = reword(err, http.StatusBadRequest, "", "nothing was sent, because --delay can be a week at most. To wait longer, use --deliver-at")
		}
		if err != nil {
			return adviseSend(err, m.Key+m.KeyHash != "")
		}
		if !wait.on {
			return r.printSent(c, to, sent)
		}
		err = wait.printResult(c, &r, api, sent.Ref().ID)
		if errors.As(err, new(*client.Error)) {
			return exit.Partly(err, "message %s is stored, but the wait for it failed", sent.ID)
		}
		return err
	})
}

// noteResend announces a retry. A send without a key passes over a node that is down in silence, like other commands.
func noteResend(stderr io.Writer, e *client.Error, hasKey bool) {
	switch {
	case hasKey:
		term.Notef(stderr, "sending again with the same key: %s", term.OneLine(e))
	case e.Outcome != client.Failed:
		term.Notef(stderr, "sending again: %s", term.OneLine(e))
	}
}

const priorityUsage = "priority from 0 to 9; higher ones are delivered first"

// setDeliverAt parses the value of --deliver-at into m, whose delay must already be set.
func setDeliverAt(m *client.Message, text string) (err error) {
	if text == "" {
		return nil
	}
	if m.Delay > 0 {
		return exit.Usagef("nothing was sent: use --delay or --deliver-at, not both")
	}
	if m.DeliverAt, err = duetime.Parse(text); err != nil {
		return exit.Usagef("nothing was sent: --deliver-at %v", err)
	}
	return nil
}

// setMetadata parses the values of --attribute into m. It then validates the attributes, the group, the
// tenant and the priority by the API's rules.
func setMetadata(m *client.Message, attributes []string) error {
	item := map[string]any{"payload": "", "priority": m.Priority}
	if m.Group != "" {
		item["group"] = m.Group
	}
	if m.Tenant != "" {
		item["tenant"] = m.Tenant
	}
	if len(attributes) > 0 {
		m.Attributes = map[string]string{}
		item["attributes"] = m.Attributes
	}
	for _, attribute := range attributes {
		name, value, ok := strings.Cut(attribute, "=")
		if !ok || !utf8.ValidString(attribute) {
			return exit.Usagef("--attribute must be NAME=VALUE in UTF-8, not %q", attribute)
		}
		if _, repeated := m.Attributes[name]; repeated {
			return exit.Usagef("--attribute %q is given twice", name)
		}
		m.Attributes[name] = value
	}
	text, _ := json.Marshal(item) // Strings and numbers always encode.
	if err := httpapi.CheckSendItem(text); err != nil {
		return exit.Usagef("nothing was sent: %s", term.InFlagWords(err.Error()))
	}
	return nil
}

// attemptTimeout limits a stall unless --timeout is given, so that a hung server leaves time for retries.
const attemptTimeout = term.Seconds(5 * time.Second)

// adviseSend tells the user whether it is safe to repeat a send whose outcome is unknown.
func adviseSend(err error, keyed bool) error {
	if keyed {
		return advise(err, "The message may be stored. It is safe to send it again with the same key.")
	}
	return advise(err, "The message may be stored. Sending it again may store it twice. Use --dedup-key to make it safe to run the command again.")
}

func (r *remote) printSent(c *cobra.Command, to destination, sent client.Sent) error {
	if r.json {
		return term.PrintJSON(c.OutOrStdout(), imports.SentJSON(sent))
	}
	what := "sent"
	switch {
	case sent.Duplicate:
		what = "already there"
	case sent.Copies != nil && *sent.Copies == 1:
		what = "published to 1 queue"
	case sent.Copies != nil:
		what = fmt.Sprintf("published to %d queues", *sent.Copies)
	case to.isTopic:
		what = "published"
	}
	rows := [][]string{{sent.ID, what}}
	if sent.Handle != "" {
		rows = append(rows, []string{"handle", sent.Handle})
	}
	rows = optional(rows, "result token", sent.ResultToken)
	return table(c.OutOrStdout(), rows)
}

var (
	numbered = regexp.MustCompile(`^[A-Za-z]+[-_:]\d+$`)
	hash     = regexp.MustCompile(`^[0-9A-Fa-f]{32}$`)
)

// mistakenForDedupKey reports whether the user probably meant the value of --key, which is the API key, as
// a deduplication key. If SPOOLER_KEY is set, any value that differs from it is suspect. If SPOOLER_KEY is
// not set, a value is suspect if it looks like "order-9".
func mistakenForDedupKey(key string) bool {
	usual := os.Getenv("SPOOLER_KEY")
	return key != usual && (usual != "" || numbered.MatchString(key))
}

// checkKey validates --dedup-key and --dedup-hash. It rejects an empty key, because a script
// with an unset variable would otherwise send without a key.
func checkKey(c *cobra.Command, m *client.Message) error {
	key, hashed := c.Flags().Changed("dedup-key"), c.Flags().Changed("dedup-hash")
	switch {
	case key && hashed:
		return exit.Usagef("use --dedup-key or --dedup-hash, not both")
	case key && strings.TrimSpace(m.Key) != m.Key, key && m.Key == "":
		return exit.Usagef("--dedup-key must not be empty, or start or end with a space")
	case hashed && !hash.MatchString(m.KeyHash):
		return exit.Usagef("--dedup-hash must be 32 hex digits")
	default:
		return nil
	}
}
