package channel

import (
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spoolraft/spoolraft/fsm"
)

// DefaultKafkaAttempts is how often a record is tried before it is a dead letter.
const DefaultKafkaAttempts = 5

const (
	maxBrokers       = 32
	maxTopics        = 100
	maxAttempts      = 1_000
	maxTopicBytes    = 249
	deadLetterSuffix = ".dead-letter"
)

// KafkaIngress is what a channel consumes of a Kafka cluster.
type KafkaIngress struct {
	Brokers    []string // host:port
	TLS        *KafkaTLS
	SASL       *KafkaSASL
	Topics     []string
	Group      string
	Newest     bool   // a new group begins behind the last record, rather than with the first
	HeaderOnly bool   // a record's own key is not that of its deduplication
	Envelope   bool   // steps get all of a record, as JSON, rather than its value
	KeyAsGroup bool   // a record's own key is the group of its messages
	DeadLetter string // topic that takes the records that fail, "": one for each topic
	Attempts   int    // at a record, before it is one of them

	// FailOnNoResponse makes a request that a server leaves without a response one of those
	// attempts. Otherwise the record waits.
	FailOnNoResponse bool
}

// KafkaTLS has brokers reached encrypted. All is PEM.
type KafkaTLS struct {
	CA               Secret // "": the authorities that the system trusts
	Certificate, Key Secret // "": the node shows none
}

// KafkaSASL says how a node signs in.
type KafkaSASL struct {
	Mechanism string
	Username  string // for OAUTHBEARER the client's ID
	Password  Secret
	TokenURL  string      // of OAUTHBEARER: who gives tokens to clients
	Scope     string      // what to ask there for
	OAuth     *KafkaOAuth // nil if none of its settings is given
}

// KafkaOAuth holds further settings of OAUTHBEARER.
type KafkaOAuth struct {
	Audience   string            // to request from the token endpoint
	CA         Secret            // of the token endpoint, in PEM; "" for the system's CAs
	Extensions map[string]string // SASL extensions, which are sent to the brokers with the token
}

// The mechanisms of SASL.
const (
	SASLPlain       = "PLAIN"
	SASLScramSHA256 = "SCRAM-SHA-256"
	SASLScramSHA512 = "SCRAM-SHA-512"
	SASLOAuthBearer = "OAUTHBEARER"
)

// Secret stands for a variable of each node's environment, as ${SPOOLRAFT_SECRET_KAFKA},
// or for nothing.
type Secret string

// Value is the variable's. The error names one that is missing.
func (s Secret) Value() (string, error) { return expand(string(s), asIs) }

// DeadLetterOf is the topic that takes the failed records of another, and never that
// topic itself, in which they would fail for ever.
func (k *KafkaIngress) DeadLetterOf(topic string) string {
	if k.DeadLetter != "" && k.DeadLetter != topic {
		return k.DeadLetter
	}
	return topic[max(0, len(topic)+len(deadLetterSuffix)-maxTopicBytes):] + deadLetterSuffix
}

// KafkaStatus is how an ingress is, as its node sees it. The figures of topics are the
// brokers' own, so that each node has the same.
type KafkaStatus struct {
	Lag      int64 // records of the node's own partitions that it has yet to commit; -1: not known
	TopicLag int64 // the same of all partitions, whoever reads them

	UnreadPartitions  int // that no member of the group has, or whose lag this node cannot measure
	WaitingPartitions int // of this node, whose next record cannot be located, fetched, delivered or dead-lettered yet
	MissingTopics     []string
	ForbiddenTopics   []string // that the Kafka user has no permission for
	BrokersAway       int

	DeadLetters        uint64 // since the channel was loaded, as all that follow
	DeadLetterFailures uint64 // attempts at one that Kafka did not take
	Rebalances         uint64
	LostUpdates        uint64 // records that were skipped for their own keys, with other bodies than the ones before
	DeletedRecords     uint64 // offsets that Kafka deleted before this node read them
	LastError          string // "": none
	LastErrorAt        time.Time
}

func (p *parser) ingress(at string, raw []byte) (k *KafkaIngress) {
	p.object(at, raw, fields{"kafka": func(at string, raw []byte) { k = p.kafka(at, raw) }}, "kafka")
	return k
}

func (p *parser) kafka(at string, raw []byte) *KafkaIngress {
	k := &KafkaIngress{Topics: make([]string, 1), Attempts: DefaultKafkaAttempts}
	var more []string
	var start string
	useKey := true
	const address = "an address of the form host:port, with a numeric port and no spaces"
	const topic = "the name of a topic: 1 to 249 characters of A-Z a-z 0-9 . _ -"
	p.object(at, raw, fields{
		"brokers":           func(at string, raw []byte) { k.Brokers = p.texts(at, raw, maxBrokers, isAddress, address) },
		"topic":             p.text(&k.Topics[0], isTopic, topic),
		"more_topics":       p.new(func(at string, raw []byte) { more = p.texts(at, raw, maxTopics, isTopic, topic) }),
		"group":             p.text(&k.Group, func(s string) bool { return s != "" && isFieldValue(s) }, "the name of a consumer group"),
		"dead_letter_topic": p.text(&k.DeadLetter, isTopic, topic),
		"attempts":          p.integer(&k.Attempts, 1, maxAttempts),
		"start":             p.new(p.text(&start, func(s string) bool { return s == "oldest" || s == "newest" }, `"oldest" or "newest"`)),
		"use_record_key":    p.new(p.flag(&useKey)),
		"envelope":          p.new(p.flag(&k.Envelope)),
		"key_as_group":      p.since(fsm.ChannelOptions, p.flag(&k.KeyAsGroup)),
		"tls":               p.new(func(at string, raw []byte) { k.TLS = p.kafkaTLS(at, raw) }),
		"sasl":              p.new(func(at string, raw []byte) { k.SASL = p.kafkaSASL(at, raw) }),

		"fail_on_no_response": p.since(fsm.ChannelOptions, p.flag(&k.FailOnNoResponse)),
	}, "brokers", "topic", "group")
	k.Topics, k.Newest, k.HeaderOnly = append(k.Topics, more...), start == "newest", !useKey
	return k
}

func (p *parser) kafkaTLS(at string, raw []byte) *KafkaTLS {
	t := &KafkaTLS{}
	p.object(at, raw, fields{"ca": p.secret(&t.CA), "certificate": p.secret(&t.Certificate), "key": p.secret(&t.Key)})
	if (t.Certificate == "") != (t.Key == "") {
		p.fail(at, "must have both a certificate and its key, or neither")
	}
	return t
}

func (p *parser) kafkaSASL(at string, raw []byte) *KafkaSASL {
	s := &KafkaSASL{}
	var oauth KafkaOAuth
	ofOAuth := func(read func(at string, raw []byte)) func(at string, raw []byte) {
		return p.since(fsm.ChannelOptions, func(at string, raw []byte) { s.OAuth = &oauth; read(at, raw) })
	}
	mechanisms := []string{SASLPlain, SASLScramSHA256, SASLScramSHA512, SASLOAuthBearer}
	p.object(at, raw, fields{
		"mechanism":  p.text(&s.Mechanism, func(s string) bool { return slices.Contains(mechanisms, s) }, "one of "+strings.Join(mechanisms, ", ")),
		"username":   p.text(&s.Username, isFieldValue, "a name"),
		"password":   p.secret(&s.Password),
		"token_url":  p.text(&s.TokenURL, isTokenURL, "an http or https URL without credentials"),
		"scope":      p.text(&s.Scope, isFieldValue, "a scope"),
		"audience":   ofOAuth(p.text(&oauth.Audience, isFieldValue, "an audience")),
		"token_ca":   ofOAuth(p.secret(&oauth.CA)),
		"extensions": ofOAuth(func(at string, raw []byte) { oauth.Extensions = p.extensions(at, raw) }),
	}, "mechanism", "username", "password")
	if (s.Mechanism == SASLOAuthBearer) != (s.TokenURL != "") {
		p.fail(at+".token_url", "is required for "+SASLOAuthBearer+" and not allowed for other mechanisms")
	}
	if s.OAuth != nil && s.Mechanism != SASLOAuthBearer {
		p.fail(at, "can have audience, token_ca and extensions only with "+SASLOAuthBearer)
	}
	return s
}

// The syntax of SASL extensions, from RFC 7628, section 3.1.
var (
	extensionName  = regexp.MustCompile(`^[A-Za-z]+$`)
	extensionValue = regexp.MustCompile(`^[ -~]+$`)
)

func (p *parser) extensions(at string, raw []byte) map[string]string {
	all := map[string]string{}
	p.members(at, raw, func(name, at string, raw []byte) {
		if name == "auth" || !extensionName.MatchString(name) {
			p.fail(at, `must have a name of letters only, other than "auth"`)
		}
		var value string
		p.text(&value, extensionValue.MatchString, "printable ASCII text")(at, raw)
		all[name] = value
	})
	return all
}

// isTokenURL refuses what every node would store, and name in its errors.
func isTokenURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && isWebURL(s) && u.User == nil && !slices.ContainsFunc(slices.Collect(maps.Keys(u.Query())), credential.MatchString)
}

// secret takes a reference alone: what is written out every node would store and show.
func (p *parser) secret(to *Secret) func(at string, raw []byte) {
	return func(at string, raw []byte) {
		var text string
		p.text(&text, func(s string) bool { return s != "" && reference.FindString(s) == s },
			"a reference to an environment variable, such as ${"+SecretPrefix+"KAFKA}")(at, raw)
		*to = Secret(text)
	}
}

func (p *parser) flag(to *bool) func(at string, raw []byte) {
	return func(at string, raw []byte) {
		if text := string(raw); text != "true" && text != "false" {
			p.fail(at, "must be true or false")
			return
		}
		*to = string(raw) == "true"
	}
}

// texts reads an array of at least one text.
func (p *parser) texts(at string, raw []byte, most int, valid func(string) bool, what string) []string {
	items := p.array(at, raw)
	if len(items) < 1 || len(items) > most {
		p.fail(at, fmt.Sprintf("must have 1 to %d items", most))
		return nil
	}
	all := make([]string, len(items))
	for i, item := range items {
		p.text(&all[i], valid, what)(fmt.Sprintf("%s[%d]", at, i), item)
	}
	return all
}

func isAddress(s string) bool {
	host, port, err := net.SplitHostPort(s)
	number, noNumber := strconv.Atoi(port)
	return err == nil && host != "" && !strings.ContainsFunc(host, unicode.IsSpace) && isFieldValue(s) &&
		noNumber == nil && number >= 1 && number <= 65_535
}

func isTopic(s string) bool {
	return len(s) <= maxTopicBytes && !slices.Contains([]string{"", ".", ".."}, s) && strings.Trim(s, topicBytes) == ""
}

const topicBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
