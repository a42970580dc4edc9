package cli

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/spoolraft/spoolraft/client"
)

var messageIDPattern = regexp.MustCompile(`^\d+-\d+$`)

func findCommand() *cobra.Command {
	var (
		r    remote
		sent client.Message
		wide bool
	)
	c := &cobra.Command{
		Use:     "find ID | --dedup-key KEY",
		Short:   "Find a message by ID, SQS MessageId or deduplication key in any queue of the spool",
		GroupID: groupMessages,
		Example: `  spoolraft find 7-1
  spoolraft find --dedup-key order-1`,
		Args: cobra.MaximumNArgs(1),
	}
	c.Flags().StringVar(&sent.Key, "dedup-key", "", "deduplication key that the message was sent with")
	c.Flags().StringVar(&sent.KeyHash, "dedup-hash", "", "deduplication key given as a hash: the first 16 bytes of its SHA-256, in hex")
	c.Flags().BoolVar(&wide, "wide", false, wideReasonUsage)
	c.PreRunE = func(c *cobra.Command, _ []string) error { return checkKey(c, &sent) }
	return r.command(c, func(c *cobra.Command, api *client.Client, args []string) error {
		if (len(args) == 1) == (sent.Key+sent.KeyHash != "") {
			return usagef("specify either a message ID or --dedup-key")
		}
		var found []client.Found
		var err error
		switch hashKey(&sent); {
		case sent.Key != "":
			found, err = api.FindKey(c.Context(), sent.Key)
		case sent.KeyHash != "":
			found, err = api.FindKeyHash(c.Context(), sent.KeyHash)
		default:
			found, err = api.Find(c.Context(), args[0])
			if !messageIDPattern.MatchString(args[0]) {
				err = reword(err, http.StatusBadRequest, "", fmt.Sprintf("%q is not a message ID such as 7-1, or an SQS MessageId. To search by deduplication key, run: spoolraft find --dedup-key %[1]q", args[0]))
			}
		}
		switch {
		case err != nil || r.json:
			return r.printResponse(c, err)
		case len(found) == 0:
			return Failure{errors.New("no such message in this spool; a deduplication key can be found only within its queue's window")}
		}
		rows := [][]string{{"QUEUE", "ID", "STATE", "RETRIES", "CREATED", "VISIBLE", "LEASE ENDS", "FAILED", "EXPIRES", "HANDLE"}}
		for _, m := range found {
			rows = append(rows, []string{
				m.Queue, m.ID, m.State, count(m.Retries), instant(m.CreatedAt, "-"), instant(m.VisibleAt, "-"), instant(m.LeaseExpiresAt, "-"),
				failure(m.MessageInfo), instant(m.ExpiresAt, "-"), orDash(m.Handle),
			})
		}
		if wide {
			addColumn(rows, "REASON", func(i int) string { return reason(found[i].MessageInfo) })
		}
		return table(c.OutOrStdout(), rows)
	})
}
