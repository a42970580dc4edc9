package settings

import (
	"net/url"
	"strings"

	"github.com/spf13/pflag"
)

// SQS is the configuration of the Amazon SQS API, which the serve and dev commands share.
type SQS struct {
	Listen     string // empty if the SQS API is off
	URL        string
	Account    string
	RetryDedup bool
}

// AddFlags adds the flags of the SQS API. listenUsage describes --sqs.
func (c *SQS) AddFlags(f *pflag.FlagSet, listenUsage string) {
	f.StringVar(&c.Listen, "sqs", "", listenUsage)
	f.StringVar(&c.URL, "sqs-url", "", "scheme and host of SQS queue URLs, as a `URL` such as https://sqs.example.com (default: those of each request)")
	f.StringVar(&c.Account, "sqs-account", "", "AWS account `number` of the default spool in ARNs and queue URLs, the same on every node (default: 000000000000)")
	f.BoolVar(&c.RetryDedup, "sqs-retry-dedup", true, "store a send to a standard SQS queue once if an AWS SDK retries it")
}

// Check validates the settings.
func (c *SQS) Check() error {
	if c.Listen != "" && !ValidListen(c.Listen) {
		return Errorf("--sqs %q must be host:port or :port", c.Listen)
	}
	if c.Account != "" && (len(c.Account) != 12 || strings.Trim(c.Account, "0123456789") != "") {
		return Errorf("--sqs-account %q must be 12 digits, without hyphens", c.Account)
	}
	if c.URL == "" {
		return nil
	}
	if c.Listen == "" {
		return Errorf("--sqs-url has no effect while the SQS API is off: set --sqs, or remove --sqs-url")
	}
	u, err := url.Parse(c.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.TrimSuffix(c.URL, "/") != u.Scheme+"://"+u.Host {
		return Errorf("--sqs-url must be http:// or https:// and a host with an optional port, without a path")
	}
	return nil
}
