package limits

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/spoolraft/spoolraft/test/support/await"
)

const (
	connections    = 1200 // about as many as the node accepts
	streams        = 1000 // what the node allows on one connection
	crowdedStreams = 20 * streams
	emptyPoll      = crowdSpool + "/queues/empty/recv?waitSeconds=60"
)

// TestEveryProtocolKeepsTheBudget makes the node hold requests at each stage, from the handshake to the response.
func TestEveryProtocolKeepsTheBudget(t *testing.T) {
	n := startShared(t)
	const start = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
	var tinyFields strings.Builder
	for i := 0; tinyFields.Len() < 60_000; i++ {
		fmt.Fprintf(&tinyFields, "%x:\r\n", i)
	}
	poll := "POST " + emptyPoll + " HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer " + crowdKey + "\r\n"
	handshakeRecord := "\x16\x03\x01\x40\x00\x01\x00\xff\xf0" + strings.Repeat("\x00", 1<<14-4)
	secure := strings.TrimPrefix(n.secureURL, "https://")
	plain := strings.TrimPrefix(n.URL, "http://")
	for _, test := range []struct {
		name, address, protocol string
		connections             int
		sent                    string
	}{
		{"unfinished handshakes", secure, "", connections, strings.Repeat(handshakeRecord, 4)[:65_000]},
		{"unfinished long header", plain, "", connections, start + "Cookie: " + strings.Repeat("c", 60_000)},
		{"unfinished tiny headers", plain, "", connections, start + tinyFields.String()},
		{"unfinished tiny headers over TLS", secure, "http/1.1", connections, start + tinyFields.String()},
		{"long polls with tiny headers", plain, "", 1000, poll + tinyFields.String() + "\r\n"},
		{"unfinished HTTP/2 frames", secure, "h2", connections, preface + frame(headersFrame, 0, 1, strings.Repeat("x", mib-1))[:500_000]},
		{"unfinished HTTP/2 headers", secure, "h2", connections, unfinishedStream()},
		{"unsent bodies", secure, "h2", crowdedStreams / streams, openStreams("POST", crowdSpool+"/queues/empty/send", endHeaders)},
		{"unread listings", secure, "h2", crowdedStreams / streams, openStreams("GET", crowdSpool+"/queues", endHeaders|endStream)},
		{"unread OpenAPI documents", secure, "h2", crowdedStreams / streams, openStreams("GET", "/openapi.yaml", endHeaders|endStream)},
		{"unread metrics", secure, "h2", crowdedStreams / streams, openStreams("GET", "/metrics", endHeaders|endStream)},
		{"unread console", secure, "h2", crowdedStreams / streams, openStreams("GET", "/console/app.js", endHeaders|endStream)},
	} {
		n.withstands(t, test.name, func(ctx context.Context, t *testing.T) {
			for range test.connections {
				n.sendAndStall(ctx, test.address, test.protocol, test.sent)
			}
		})
	}
	nativePoll := n.request("POST", emptyPoll, "")
	sqsPoll := n.sqsRequest("ReceiveMessage", `{"QueueUrl":"`+n.queueURL("empty")+`","WaitTimeSeconds":20}`)
	// Each kind follows the other once, because a crowd is hardest on a node that has just served another.
	for _, test := range []struct {
		name string
		poll request
	}{
		{"long polls over HTTP/2", nativePoll},
		{"SQS polls over HTTP/2", sqsPoll},
		{"long polls over HTTP/2 again", nativePoll},
	} {
		n.withstands(t, test.name, func(ctx context.Context, t *testing.T) {
			statuses := n.poll(ctx, test.poll, crowdedStreams)
			if statuses.other.Load() > 0 {
				t.Errorf("%d polls got neither a message nor 503", statuses.other.Load())
			}
		})
	}
}

// sendAndStall opens a connection, with TLS if a protocol is given. It sends some bytes, and reads nothing. It ignores
// errors, because the node may close the connection.
func (n *sharedNode) sendAndStall(ctx context.Context, address, protocol, sent string) {
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { raw.Close() })
	conn := raw
	if protocol != "" {
		config := n.tls.Clone()
		config.NextProtos = []string{protocol}
		config.CurvePreferences = []tls.CurveID{tls.X25519}
		conn = tls.Client(raw, config)
	}
	_, _ = conn.Write([]byte(sent))
}

// These are the parts of HTTP/2 that the tests need.
const (
	headersFrame      = 1
	settingsFrame     = 4
	continuationFrame = 9
	endStream         = 1
	endHeaders        = 4
)

var preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(settingsFrame, 0, 0, "")

func frame(kind, flags byte, stream int, body string) string {
	head := binary.BigEndian.AppendUint32(nil, uint32(len(body))<<8|uint32(kind))
	return string(binary.BigEndian.AppendUint32(append(head, flags), uint32(stream))) + body
}

// field encodes a header whose name and value are shorter than 127 bytes.
func field(name, value string) string {
	return string([]byte{0, byte(len(name))}) + name + string([]byte{byte(len(value))}) + value
}

func requestFields(method, path string) string {
	return field(":method", method) + field(":scheme", "https") + field(":authority", "localhost") + field(":path", path) + field("authorization", "Bearer "+crowdKey)
}

// openStreams returns as many requests as a connection may carry.
func openStreams(method, path string, flags byte) string {
	var sent strings.Builder
	sent.WriteString(preface)
	for i := range streams {
		sent.WriteString(frame(headersFrame, flags, 2*i+1, requestFields(method, path)))
	}
	return sent.String()
}

func unfinishedStream() string {
	more := frame(continuationFrame, 0, 1, strings.Repeat(field("a", strings.Repeat("v", 30)), 300))
	return preface + frame(headersFrame, 0, 1, requestFields("GET", "/healthz")) + strings.Repeat(more, 3)
}

// pollStatuses counts the long polls that have ended before their context.
type pollStatuses struct{ refused, other atomic.Int64 }

// poll starts long polls as a Go program does, and returns once all have been sent.
func (n *sharedNode) poll(ctx context.Context, r request, count int) *pollStatuses {
	statuses := new(pollStatuses)
	const perClient = streams / 2
	for range count / perClient {
		client := n.newClient(0)
		_, _, _ = request{method: "HEAD", url: r.url, header: http.Header{}}.fetch(ctx, client) // Otherwise each poll would open a connection.
		var sending sync.WaitGroup
		sending.Add(perClient)
		for range perClient {
			sent := sync.OnceFunc(sending.Done)
			traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { sent() }})
			go func() {
				defer sent()
				defer client.CloseIdleConnections()
				response, err := r.do(traced, client)
				if err != nil {
					return
				}
				defer response.Body.Close()
				if response.StatusCode == http.StatusServiceUnavailable {
					statuses.refused.Add(1)
				} else if response.StatusCode/100 != 2 {
					statuses.other.Add(1)
				}
			}()
		}
		sending.Wait()
	}
	return statuses
}

// TestABurstOfSendsWaitsInTheNetwork makes more sends at once than the node has memory for.
func TestABurstOfSendsWaitsInTheNetwork(t *testing.T) {
	const clients = 12
	n := startShared(t)
	send := n.request("POST", crowdSpool+"/queues/empty/send", strings.Repeat("x", 100))
	start := make(chan struct{})
	var sends sync.WaitGroup
	var failed atomic.Int64
	for range clients {
		client := n.newClient(0)
		defer client.CloseIdleConnections()
		if _, _, err := send.fetch(t.Context(), client); err != nil { // Otherwise each send would open a connection.
			t.Fatal(err)
		}
		for range streams {
			sends.Go(func() {
				<-start
				if _, _, err := send.fetch(t.Context(), client); err != nil {
					failed.Add(1)
				}
			})
		}
	}
	close(start)
	sends.Wait()
	if failed.Load() > 0 {
		t.Errorf("%d of %d sends failed", failed.Load(), clients*streams)
	}
}

// TestRepeatedUploadsThatFitAreServed checks that the memory of one burst does not count against the next.
func TestRepeatedUploadsThatFitAreServed(t *testing.T) {
	const rounds, clients = 3, 100
	n := startShared(t)
	send := n.request("POST", crowdSpool+"/queues/empty/send", strings.Repeat("x", 1_000_000))
	n.withstands(t, "all succeed", func(ctx context.Context, t *testing.T) {
		for range rounds {
			var sends sync.WaitGroup
			for range clients {
				sends.Go(func() {
					client := n.newClient(0)
					defer client.CloseIdleConnections()
					if _, _, err := send.fetch(ctx, client); err != nil {
						t.Error(err)
					}
				})
			}
			sends.Wait()
		}
	})
}

// TestABurstOfDeliveriesKeepsTheBudget sends all headers before any body, as Node's client does, and reads no response.
func TestABurstOfDeliveriesKeepsTheBudget(t *testing.T) {
	const clients = 8
	n := startShared(t)
	n.must(t, n.request("PUT", "/v1/channels/c", `{"steps":[{"enqueue":{"queue":"empty"}}]}`))
	deliver := n.request("POST", "/v1/channels/c/deliver", "")
	n.withstands(t, "enqueue", func(ctx context.Context, t *testing.T) {
		var heads, deliveries sync.WaitGroup
		heads.Add(clients * streams)
		for range clients {
			client := n.newClient(1)
			t.Cleanup(client.CloseIdleConnections)
			_, _, _ = n.request("GET", "/healthz", "").fetch(ctx, client) // Otherwise each delivery would open a connection.
			for range streams {
				deliveries.Go(func() { deliver.doAfterHeads(ctx, client, &heads) })
			}
		}
		deliveries.Wait()
	})
}

// doAfterHeads sends a request's headers, and a short body once all others have been sent too. It returns the
// status, or 0 if there is no response, and leaves the response unread.
func (r request) doAfterHeads(ctx context.Context, client *http.Client, heads *sync.WaitGroup) int {
	const length = 1000
	sent := sync.OnceFunc(heads.Done)
	defer sent()
	body, writer := io.Pipe()
	defer body.Close()
	go func() {
		heads.Wait()
		_, err := writer.Write(make([]byte, length))
		writer.CloseWithError(err)
	}()
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: sent})
	made, err := http.NewRequestWithContext(traced, r.method, r.url, body)
	if err != nil {
		panic(err)
	}
	made.Header = r.header.Clone()
	made.ContentLength = length
	response, err := client.Do(made)
	if err != nil {
		return 0
	}
	context.AfterFunc(ctx, func() { response.Body.Close() })
	return response.StatusCode
}

// TestLongPollsMayUseFreeMemory checks that a node keeps more long polls than it could keep if it were full.
func TestLongPollsMayUseFreeMemory(t *testing.T) {
	const polls = 5 * streams
	n := startShared(t)
	statuses := n.poll(t.Context(), n.request("POST", emptyPoll, ""), polls)
	await.Until(t, "every poll waits, or one is refused", func() bool {
		_, body := n.must(t, n.request("GET", crowdSpool+"/queues/empty", ""))
		return strings.Contains(string(body), fmt.Sprint(`"waitingReceives":`, polls)) || statuses.refused.Load() > 0
	})
	if refused := statuses.refused.Load(); refused > 0 {
		t.Errorf("%d of %d polls were refused", refused, polls)
	}
}
