package channel

import (
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
)

// SecretPrefix is the prefix of the environment variables that a configuration may refer to. It
// keeps the author of a configuration from reading other variables.
const SecretPrefix = "SPOOLRAFT_SECRET_"

// reference matches a reference to a secret.
var reference = regexp.MustCompile(`\$\{(` + SecretPrefix + `[A-Z0-9_]+)\}`)

// expand replaces each reference in text with written(secret), which lets the caller escape the secret. If
// an environment variable is missing, the error names it.
func expand(text string, written func(secret string) string) (string, error) {
	if !strings.Contains(text, "${") {
		return text, nil
	}
	missing := ""
	text = reference.ReplaceAllStringFunc(text, func(s string) string {
		name := s[2 : len(s)-1]
		value, ok := os.LookupEnv(name)
		if !ok {
			missing = name
		}
		return written(asText(value))
	})
	if missing != "" {
		return "", fmt.Errorf("the variable %s is not set in this node's environment", missing)
	}
	return text, nil
}

// asText removes what an editor or a shell adds to a secret that comes from a file.
func asText(value string) string { return strings.TrimSpace(fileMarks.Replace(value)) }

var fileMarks = strings.NewReplacer("\ufeff", "", "\r\n", "\n", "\r", "\n")

func asIs(secret string) string { return secret }

func inURL(secret string) string { return strings.ReplaceAll(url.QueryEscape(secret), "+", "%20") }

// credential matches the names of headers and query parameters that usually hold a secret.
var credential = regexp.MustCompile(`(?i)^(proxy-)?authorization$|^cookie$|(api[-_]?key|token|secret|password)$`)

// WrittenSecret returns an error if an HTTP step of the channel's pipeline contains a literal secret
// instead of a reference to an environment variable. Every node would store and display such a secret.
func (c *Config) WrittenSecret() *ConfigError {
	const what = "must not be a literal secret: set an environment variable on every node and refer to it as ${" + SecretPrefix + "NAME}"
	for i, s := range c.Steps {
		if s.HTTP == nil {
			continue
		}
		at := fmt.Sprintf("$.steps[%d].http", i)
		for name, value := range s.HTTP.Headers {
			if credential.MatchString(name) && !reference.MatchString(value) {
				return &ConfigError{at + ".headers." + name, what}
			}
		}
		u, err := url.Parse(s.HTTP.URL)
		if err != nil {
			continue
		}
		if _, given := u.User.Password(); given {
			return &ConfigError{at + ".url", "must not contain a password: use an Authorization header that refers to an environment variable as ${" + SecretPrefix + "NAME}"}
		}
		for name, values := range u.Query() {
			if credential.MatchString(name) && !reference.MatchString(values[0]) {
				return &ConfigError{at + ".url", "has the parameter " + name + ", which " + what}
			}
		}
	}
	return nil
}

// secretUse is a field of a configuration that refers to a secret.
type secretUse struct{ path, text string }

// MissingSecret returns an error if a secret that the configuration refers to is missing or unusable on this node.
func (c *Config) MissingSecret() *ConfigError {
	for _, use := range c.references {
		if _, err := expand(use.text, asIs); err != nil {
			return &ConfigError{use.path, err.Error()}
		}
	}
	if err := c.Signature.Missing(); err != nil {
		return &ConfigError{"$.signature.secrets", err.Error()}
	}
	return nil
}
