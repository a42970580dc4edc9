package faulttest

import (
	"cmp"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spoolraft/spoolraft/client"
)

// processVariable tells apart the copies of the user's program that run at the same time.
func processVariable(number int) string { return "SPOOLER_TEST_PROCESS=" + strconv.Itoa(number) }

// Endpoints say how the user's program reaches a cluster.
type Endpoints struct {
	API        []string // the URLs of the nodes
	SQS        string   // the URL of the SQS API, if there is one
	Key, Spool string
}

// environment is that of a producer or a consumer. It has the addresses, and the test's AWS identity instead of the user's.
func (e Endpoints) environment(first, queue, topic string) []string {
	env := without(e.addresses(first, queue, topic), "AWS_PROFILE=", "AWS_DEFAULT_PROFILE=")
	if e.SQS == "" {
		return env
	}
	return append(env, "AWS_REGION=us-east-1", "AWS_DEFAULT_REGION=us-east-1",
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_SESSION_TOKEN="+e.Key)
}

// addresses returns this process's environment, changed to tell a program where its queue is, and its topic if it has one.
// The node at first serves a program that knows one address. An SDK for SQS or SNS reaches this cluster instead of Amazon.
func (e Endpoints) addresses(first, queue, topic string) []string {
	spoolURL := strings.TrimSuffix(strings.TrimRight(first, "/"), "/v1") + "/v1/spools/" + url.PathEscape(e.Spool)
	env := append(without(os.Environ(), "SQS_QUEUE_URL=", "SNS_TOPIC_ARN=", "SPOOLER_PUBLISH_URL="),
		"SPOOLER_API="+strings.Join(e.API, ","), "SPOOLER_KEY="+e.Key, "SPOOLER_SPOOL="+e.Spool, "SPOOLER_QUEUE="+queue,
		"SPOOLER_SEND_URL="+spoolURL+"/queues/"+queue+"/send")
	if topic != "" {
		env = append(env, "SPOOLER_TOPIC="+topic, "SPOOLER_PUBLISH_URL="+spoolURL+"/topics/"+topic+"/publish")
	}
	endpoint := strings.TrimRight(cmp.Or(e.SQS, first), "/") // Without an SQS API, an SDK gets an error from this cluster.
	env = append(env, "AWS_ENDPOINT_URL_SQS="+endpoint, "AWS_ENDPOINT_URL_SNS="+endpoint, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=false")
	if e.SQS == "" {
		return env
	}
	account := sqsAccountOf(e.Spool)
	if topic != "" {
		env = append(env, "SNS_TOPIC_ARN=arn:aws:sns:us-east-1:"+account+":"+sqsName(topic))
	}
	return append(env, "SQS_QUEUE_URL="+endpoint+"/"+account+"/"+sqsName(queue))
}

func sqsName(native string) string { return strings.Replace(native, ":fifo", ".fifo", 1) }

// sqsAccountOf returns what stands for a spool in the URL of an SQS queue.
func sqsAccountOf(spool string) string {
	if spool == client.DefaultSpool {
		return "000000000000"
	}
	return url.PathEscape(spool)
}

// without removes the variables that have one of the prefixes from an environment.
func without(env []string, prefixes ...string) []string {
	return slices.DeleteFunc(env, func(variable string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
}
