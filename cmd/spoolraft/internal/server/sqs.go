package server

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/pflag"

	"github.com/spoolraft/spoolraft/httpapi"
)

// SQS is the configuration of the Amazon SQS API, which the serve and dev commands share.
type SQS struct {
	Listen     string // empty if the SQS API is off
	URL        string
	Account    string
	RetryDedup bool
}

func (c *SQS) addFlags(f *pflag.FlagSet, listenUsage string) {
	f.StringVar(&c.Listen, "sqs", "", listenUsage)
	f.StringVar(&c.URL, "sqs-url", "", "scheme and host of SQS queue URLs, as a `URL` such as https://sqs.example.com (default: those of each request)")
	f.StringVar(&c.Account, "sqs-account", "", "AWS account `number` of the default spool in ARNs and queue URLs, the same on every node (default: 000000000000)")
	f.BoolVar(&c.RetryDedup, "sqs-retry-dedup", true, "store a send to a standard SQS queue once if an AWS SDK retries it")
}

func (c *SQS) check() error {
	if c.Listen != "" && !validListen(c.Listen) {
		return configErrorf("--sqs %q must be host:port or :port", c.Listen)
	}
	if c.Account != "" && (len(c.Account) != 12 || strings.Trim(c.Account, "0123456789") != "") {
		return configErrorf("--sqs-account %q must be 12 digits, without hyphens", c.Account)
	}
	if c.URL == "" {
		return nil
	}
	if c.Listen == "" {
		return configErrorf("--sqs-url has no effect while the SQS API is off: set --sqs, or remove --sqs-url")
	}
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.TrimSuffix(c.URL, "/") != u.Scheme+"://"+u.Host {
		return configErrorf("--sqs-url must be http:// or https:// and a host with an optional port, without a path")
	}
	return nil
}

// api returns the configuration for httpapi, or nil if the SQS API is off.
func (c *SQS) api() *httpapi.SQSConfig {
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
