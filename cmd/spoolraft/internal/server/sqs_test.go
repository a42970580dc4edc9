package server

import (
	"strings"
	"testing"
)

func TestSQSFlags(t *testing.T) {
	const required = "--node-id n1 --data d --insecure-any-key "
	for flags, problem := range map[string]string{
		"--sqs 9324":                              "host:port",
		"--sqs :1 --sqs-account 1234-5678-90":     "12 digits",
		"--sqs-url http://h":                      "set --sqs",
		"--sqs :1 --sqs-url h:1":                  "http:// or https://",
		"--sqs :1 --sqs-url http://h/path":        "without a path",
		"--sqs :1 --sqs-url http://user:secret@h": "a host",
	} {
		if _, err := resolve(t, strings.Fields(required+flags)...); err == nil || !strings.Contains(err.Error(), problem) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", flags, err)
		}
	}
	if c, err := resolve(t, strings.Fields(required)...); err != nil || sqsAPI(c.SQS) != nil {
		t.Errorf("the API is on by default: %v", err)
	}
	c, err := resolve(t, strings.Fields(required+"--sqs :1 --sqs-url https://h:2/ --sqs-retry-dedup=false")...)
	if api := sqsAPI(c.SQS); err != nil || api.URL != "https://h:2" || !api.NoRetryDedup {
		t.Errorf("%+v, %v", api, err)
	}
}
