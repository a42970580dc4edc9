package sqs

import (
	"encoding/base64"
	"regexp"
	"strings"

	"github.com/spoolraft/spoolraft/fsm"
	"github.com/spoolraft/spoolraft/httpapi/internal/sqs/wire"
)

const (
	maxPage = 1000
	// tokenMark is the prefix of the text in each NextToken. It lets this package detect a token that it did
	// not issue.
	tokenMark = "after/"
)

func listQueues(c *Call) *wire.Error {
	prefix := c.Request.QueueNamePrefix
	query := fsm.Query{}
	if base, _, _ := strings.Cut(prefix, "."); validWord(base) {
		query.Match = "^" + regexp.QuoteMeta(base)
	}
	return c.writeQueueURLs("QueueUrls", query, func(q *fsm.QueueStats) bool { return strings.HasPrefix(awsName(q.Name), prefix) })
}

func listDeadLetterSourceQueues(c *Call) *wire.Error {
	target, err := c.readQueue(c.Queue)
	if err != nil {
		return err
	}
	return c.writeQueueURLs("queueUrls", fsm.Query{}, func(q *fsm.QueueStats) bool {
		return q.Settings.DeadLetterQueue == c.Queue && !q.Settings.UnlimitedRetries || q.Name == c.Queue && c.isOwnTarget(target)
	})
}

// writeQueueURLs writes a page of the queues that match and have valid SQS names.
func (c *Call) writeQueueURLs(member string, query fsm.Query, match func(*fsm.QueueStats) bool) *wire.Error {
	r := &c.Request
	if err := checkRange("MaxResults", r.MaxResults, 1, maxPage); err != nil {
		return err
	}
	var err *wire.Error
	if query.After, err = c.pageStart(fsm.ValidName); err != nil {
		return err
	}
	limit := r.MaxResults.Or(maxPage)
	names, err := c.findQueues(query, limit+1, func(q *fsm.QueueStats) bool { return nativeName(awsName(q.Name)) != "" && match(q) })
	if err != nil {
		return err
	}
	urls := make([]string, min(len(names), limit))
	for i := range urls {
		urls[i] = c.queueURL(names[i])
	}
	c.Response.Texts(wire.Name{JSON: member, Element: "QueueUrl"}, urls)
	if len(names) > limit && r.MaxResults.Set {
		c.Response.Text("NextToken", tokenAfter(names[limit-1]))
	}
	return nil
}

// tokenAfter returns the NextToken of a page whose last item has the given native name, which is its name
// in spoolraft's own API.
func tokenAfter(name string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(tokenMark + name))
}

// pageStart returns the name in the request's NextToken, or "" for the first page.
func (c *Call) pageStart(valid func(name string) bool) (after string, err *wire.Error) {
	if c.Request.NextToken == "" {
		return "", nil
	}
	decoded, malformed := base64.RawURLEncoding.DecodeString(c.Request.NextToken)
	after, marked := strings.CutPrefix(string(decoded), tokenMark)
	if malformed != nil || !marked || !valid(after) {
		return "", errBadToken
	}
	return after, nil
}

// findQueues lists the queues in the call's spool, and returns the names of those for which match returns
// true. The names are those of spoolraft's own API. It reads whole pages until it has at least enough
// names, so it can return more than that.
func (c *Call) findQueues(query fsm.Query, enough int, match func(*fsm.QueueStats) bool) (names []string, err *wire.Error) {
	query.Kind, query.Limit = fsm.QueryQueues, maxPage
	for {
		result, err := c.read(query)
		if err != nil {
			return nil, err
		}
		for i := range result.Queues {
			q := &result.Queues[i]
			if query.After = q.Name; match(q) {
				names = append(names, q.Name)
			}
		}
		if !result.More || len(names) >= enough {
			return names, nil
		}
	}
}
