package system

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/spoolraft/spoolraft/test/compare/internal/load"
)

// Spoolraft runs a spoolraft binary with its default settings and any further flags.
func Spoolraft(name, binary string, flags []string) System {
	return System{Name: name, HasDrivers: true, Start: func(ctx context.Context, s *Site) (Cluster, error) {
		c := &spoolraft{site: s, binary: binary, http: &fasthttp.Client{TLSConfig: s.clientTLS, MaxConnsPerHost: 1 << 16, ReadTimeout: requestTimeout, WriteTimeout: requestTimeout}}
		var seeds []string
		for _, a := range s.nodes {
			seeds = append(seeds, a.gossip)
		}
		for node, a := range s.nodes {
			args := []string{"serve", "--node-id", nodeName(node), "--data", s.path(node, "/data"), "--insecure-any-key", "--expect", fmt.Sprint(Nodes),
				"--peer", a.peer, "--advertise", a.advertised, "--gossip", a.gossip, "--join", strings.Join(seeds, ",")}
			if s.TLS {
				c.urls[node] = "https://" + a.client
				args = append(args, "--https", a.client, "--tls", s.certificates(node), "--peer-tls", s.certificates(node))
			} else {
				c.urls[node] = "http://" + a.client
				args = append(args, "--http", a.client)
			}
			if s.Memory != "" {
				args = append(args, "--memory", s.Memory)
			}
			if err := s.start(node, binary, append(args, flags...)...); err != nil {
				return nil, err
			}
		}
		return c, eventually(ctx, func() (err error) {
			for _, url := range c.urls {
				err = errors.Join(err, c.session().do("GET", url+"/readyz", nil, 200))
			}
			return err
		})
	}}
}

// spoolraft is a running spoolraft cluster. Its clients use fasthttp, because net/http's client needs much
// more CPU time than the NATS client, and the load generator shares the machine's CPUs with the nodes.
type spoolraft struct {
	site   *Site
	binary string
	urls   [Nodes]string
	http   *fasthttp.Client
}

const (
	spoolPath = "/v1/spools/default"
	apiKey    = "compare"
)

func (c *spoolraft) queueURL(node int, q Queue) string {
	return c.urls[node] + spoolPath + "/queues/" + q.Name
}

func (c *spoolraft) Create(ctx context.Context, q Queue) (int, error) {
	s := c.session()
	var status struct {
		Leader     string
		VotersWell int
	}
	err := eventually(ctx, func() error {
		if err := s.do("GET", c.urls[0]+"/v1/cluster", nil, 200); err != nil {
			return err
		}
		if err := json.Unmarshal(s.response.Body(), &status); err != nil || status.VotersWell == Nodes {
			return err
		}
		return fmt.Errorf("only %d voters are healthy", status.VotersWell)
	})
	if err != nil {
		return 0, err
	}
	settings := fmt.Appendf(nil, `{"dedupWindowSeconds":%.0f}`, dedupWindow.Seconds())
	if q.Results {
		settings = fmt.Appendf(nil, `{"dedupWindowSeconds":%.0f,"resultRetentionSeconds":3600}`, dedupWindow.Seconds())
	}
	if err := s.do("PUT", c.queueURL(0, q), settings, 201, "Content-Type", "application/json"); err != nil {
		return 0, err
	}
	if q.Subscribers > 0 {
		if err := c.createTopic(q, settings); err != nil {
			return 0, err
		}
	}
	return nodeNumber(status.Leader)
}

// subscriber returns one of the queues to which the topic of q copies.
func (q Queue) subscriber(i int) Queue {
	if i > 0 {
		q.Name = fmt.Sprint(q.Name, "-copy", i)
	}
	return q
}

func (c *spoolraft) createTopic(q Queue, settings []byte) error {
	s := c.session()
	topic := c.urls[0] + spoolPath + "/topics/" + q.Name
	err := s.do("PUT", topic, settings, 201, "Content-Type", "application/json")
	for i := range q.Subscribers {
		if i > 0 {
			err = errors.Join(err, s.do("PUT", c.queueURL(0, q.subscriber(i)), nil, 201))
		}
		err = errors.Join(err, s.do("PUT", topic+"/subscriptions/"+q.subscriber(i).Name, nil, 201))
	}
	return err
}

func (c *spoolraft) Connect(_ context.Context, q Queue, node int) (load.Client, error) {
	s := c.session()
	switch q.Operation {
	case Fill:
		return s.fill(c.queueURL(node, q), q), nil
	case Drain:
		return s.drain(c.queueURL(node, q), c.urls[node]+spoolPath, q), nil
	}
	send, receive, ack := c.queueURL(node, q)+"/send", c.queueURL(node, q)+"/recv?waitSeconds=5", c.urls[node]+spoolPath+"/ack"
	return func(key string, payload []byte) error {
		err := s.do("POST", send, payload, 201, "Content-Type", "application/octet-stream", "Spooler-Dedup-String", key)
		if q.Operation == Resend && s.response.StatusCode() == 200 && errors.Is(err, errStatus) {
			return nil // an earlier attempt was stored
		}
		if err != nil || q.Operation != Cycle {
			return err
		}
		if err := s.do("POST", receive, nil, 200); err != nil {
			return err
		}
		return s.do("POST", ack, nil, 204, "Spooler-Lease", string(s.response.Header.Peek("Spooler-Lease")))
	}, nil
}

func (c *spoolraft) Worker(ctx context.Context, q Queue, node int, handle func([]byte)) (func() error, error) {
	s := c.session()
	poll := fmt.Sprint(c.queueURL(node, q), "/recv-batch?waitSeconds=20&max=", WorkerSlots, "&receiveKey=")
	return func() error {
		for ctx.Err() == nil {
			if _, err := s.consume(poll+rand.Text(), c.urls[node]+spoolPath, handle); err != nil {
				return err
			}
		}
		return ctx.Err()
	}, nil
}

func (c *spoolraft) Command(language Language, task load.Task, node int) []string {
	task.System = "spoolraft"
	task.Nodes = strings.Join(slices.Concat(c.urls[node:], c.urls[:node]), ",")
	switch task.Role {
	case load.Print:
		return []string{c.binary, "recv", task.Queue, "--api", task.Nodes, "--ack", "--raw", "--separator", `\n`, "--follow"}
	case load.Post:
		return []string{c.binary, "work", task.Queue, "--api", task.Nodes, "--url", task.URL, "--concurrency", fmt.Sprint(task.Concurrency)}
	}
	return driverCommand(c.binary, language, task)
}

func (c *spoolraft) Counter(_ context.Context, q Queue, node int) (func() (int, error), error) {
	s := c.session()
	return func() (int, error) {
		if err := s.do("GET", c.queueURL(node, q), nil, 200); err != nil {
			return 0, err
		}
		var queue struct {
			Stats struct {
				Total                json.Number
				Results, ResultBytes int
			}
		}
		if err := json.Unmarshal(s.response.Body(), &queue); err != nil {
			return 0, err
		}
		if queue.Stats.ResultBytes < queue.Stats.Results {
			return 0, fmt.Errorf("%d finished messages have only %d bytes of results", queue.Stats.Results, queue.Stats.ResultBytes)
		}
		return strconv.Atoi(queue.Stats.Total.String())
	}, nil
}

func (c *spoolraft) Delete(_ context.Context, q Queue) (err error) {
	for i := range max(q.Subscribers, 1) {
		err = errors.Join(err, c.session().do("DELETE", c.queueURL(0, q.subscriber(i))+"?mode=force", nil, 202))
	}
	return err
}

var (
	messageRequests = regexp.MustCompile(`(?m)^spoolraft_http_requests_total\{operation="(?:send|publish|receive|ack|settle|renew|release)\w*".* (\S+)$`)
	appliedIndex    = regexp.MustCompile(`(?m)^spoolraft_raft_applied_index (\S+)$`)
)

func (c *spoolraft) Traffic() (t Traffic, err error) {
	s := c.session()
	sum := func(series *regexp.Regexp) (total float64) {
		for _, match := range series.FindAllSubmatch(s.response.Body(), -1) {
			value, _ := strconv.ParseFloat(string(match[1]), 64)
			total += value
		}
		return total
	}
	for _, url := range c.urls {
		if err := s.do("GET", url+"/metrics", nil, 200); err != nil {
			return t, err
		}
		t.Requests += sum(messageRequests)
		t.Entries = max(t.Entries, sum(appliedIndex))
	}
	return t, nil
}

var snapshotCount = regexp.MustCompile(`(?m)^spoolraft_snapshot_seconds_count (\d+)$`)

func (c *spoolraft) Usage() (Usage, error) {
	u, err := c.site.usage()
	s := c.session()
	for _, url := range c.urls {
		if err := s.do("GET", url+"/metrics", nil, 200); err != nil {
			return u, err
		}
		match := snapshotCount.FindSubmatch(s.response.Body())
		if match == nil {
			return u, fmt.Errorf("%s/metrics has no line that matches %s", url, snapshotCount)
		}
		count, _ := strconv.Atoi(string(match[1]))
		u.Snapshots += count
	}
	return u, err
}

var errStatus = errors.New("unexpected status")

// session makes one request at a time and keeps the last response.
type session struct {
	http     *fasthttp.Client
	request  fasthttp.Request
	response fasthttp.Response
	acks     []byte // the body of the last batch of acks, whose memory the next one reuses
}

func (c *spoolraft) session() *session { return &session{http: c.http} }

// do makes a request, and returns an error unless the response has the status want. The argument header
// alternates between header names and values.
func (s *session) do(method, url string, body []byte, want int, header ...string) error {
	s.request.Reset()
	s.request.Header.SetMethod(method)
	s.request.SetRequestURI(url)
	s.request.Header.Set("Authorization", "Bearer "+apiKey)
	for i := 0; i < len(header); i += 2 {
		s.request.Header.Set(header[i], header[i+1])
	}
	s.request.SetBodyRaw(body)
	if err := s.http.Do(&s.request, &s.response); err != nil {
		return fmt.Errorf("%s %s: %w", method, url, err)
	}
	if status := s.response.StatusCode(); status != want {
		return fmt.Errorf("%s %s: %w %d: %s", method, url, errStatus, status, s.response.Body())
	}
	return nil
}
