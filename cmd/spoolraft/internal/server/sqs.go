package server

import (
	"fmt"
	"strings"

	"github.com/spoolraft/spoolraft/cmd/spoolraft/internal/settings"
	"github.com/spoolraft/spoolraft/httpapi"
)

// sqsAPI returns the configuration for httpapi, or nil if the SQS API is off.
func sqsAPI(c settings.SQS) *httpapi.SQSConfig {
	if c.Listen == "" {
		return nil
	}
	return &httpapi.SQSConfig{URL: strings.TrimSuffix(c.URL, "/"), Account: c.Account, NoRetryDedup: !c.RetryDedup, LocalHost: isLocalName}
}

// sqsWelcome returns the SQS part of the dev command's startup message.
func sqsWelcome(nodes []apiListeners) string {
	urlOf := func(ds apiListeners) string { return "http://" + reachable(ds[len(ds)-1].Addr().String()) }
	var b strings.Builder
	b.WriteString("\nThe Amazon SQS API accepts any credentials:\n\n")
	for _, ds := range nodes {
		fmt.Fprintf(&b, "  SQS: %s\n", urlOf(ds))
	}
	fmt.Fprintf(&b, `
To use an AWS SDK or the AWS CLI, run this in another terminal:

  export AWS_ENDPOINT_URL_SQS=%s
  export AWS_ACCESS_KEY_ID=dev AWS_SECRET_ACCESS_KEY=dev AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1
`, urlOf(nodes[0]))
	return b.String()
}
