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
)

// defaultKafkaAttempts is the default number of attempts before a record becomes a dead letter.
const defaultKafkaAttempts = 5

const (
	maxBrokers       = 32
	maxTopics        = 100
	maxAttempts      = 1_000
	maxTopicBytes    = 249
	deadLetterSuffix = ".dead-letter"
)

// KafkaIngress configures the Kafka topics that a channel consumes.
type KafkaIngress struct {
	Brokers    []string // each is a host:port
	TLS        *KafkaTLS
	SASL       *KafkaSASL
	Topics     []string
	Group      string
	Newest     bool // a new group starts after the last record instead of at the first
	Fallback   KeyFallback
	Envelope   bool   // steps receive the whole record as JSON, instead of only the record's value
	KeyAsGroup bool   // the record's Kafka key becomes the ordered group of the messages that the channel enqueues
	DeadLetter string // the topic for failed records; if "", each source topic has its own dead-letter topic
	Attempts   int    // the number of attempts before a record becomes a dead letter

	// FailOnNoResponse decides what happens if an http step gets no response from its server. If the field is
	// true, the missing response counts as one of the record's failed attempts. Otherwise the record is
	// retried without using up an attempt.
	FailOnNoResponse bool
}

// KeyFallback says what the deduplication key of a record without the key header is. A record without a Kafka key has none.
type KeyFallback uint8

// These are the fallbacks.
const (
	KeyAndValue KeyFallback = iota // A record repeats another if both their Kafka keys and their values are equal.
	KeyAlone                       // The Kafka key names an event.
	NoFallback                     // The record is not checked.
)

func fallbackFor(useRecordKey *bool) KeyFallback {
	switch {
	case useRecordKey == nil:
		return KeyAndValue
	case *useRecordKey:
		return KeyAlone
	}
	return NoFallback
}

// KafkaTLS configures TLS for connections to brokers. All values are in PEM format.
type KafkaTLS struct {
	CA               Secret // "" for the system's CAs
	Certificate, Key Secret // "" for no client certificate
}

// KafkaSASL configures how a node authenticates to brokers.
type KafkaSASL struct {
	Mechanism string
	Username  string // the user name; with OAUTHBEARER, the client ID
	Password  Secret
	TokenURL  string      // the token endpoint for OAUTHBEARER
	Scope     string      // the scope to request from the token endpoint
	OAuth     *KafkaOAuth // further settings for OAUTHBEARER; nil if none is given
}

// KafkaOAuth holds further settings of OAUTHBEARER.
type KafkaOAuth struct {
	Audience   string            // the audience to request from the token endpoint
	CA         Secret            // the token endpoint's CA in PEM format; "" for the system's CAs
	Extensions map[string]string // SASL extensions, which are sent to the brokers with the token
}

// These are the supported SASL mechanisms.
const (
	SASLPlain       = "PLAIN"
	SASLScramSHA256 = "SCRAM-SHA-256"
	SASLScramSHA512 = "SCRAM-SHA-512"
	SASLOAuthBearer = "OAUTHBEARER"
)

// Secret is a reference to an environment variable, such as ${SPOOLRAFT_SECRET_KAFKA}. Each node reads the
// value from its own environment. A Secret may be empty.
type Secret string

// Value returns the value of the environment variable that s refers to. If the variable is missing, the
// error names it.
func (s Secret) Value() (string, error) { return expand(string(s), asIs) }

// DeadLetterOf returns the dead-letter topic for a source topic. It never returns the source topic itself,
// because a failed record would then be read and fail again in an endless loop.
func (k *KafkaIngress) DeadLetterOf(topic string) string {
	if k.DeadLetter != "" && k.DeadLetter != topic {
		return k.DeadLetter
	}
	return topic[max(0, len(topic)+len(deadLetterSuffix)-maxTopicBytes):] + deadLetterSuffix
}

// KafkaStatus describes a channel's Kafka consumer as its node sees it. The figures for whole topics come
// from the brokers, so they are the same on every node.
type KafkaStatus struct {
	Lag      int64 // uncommitted records in this node's partitions; -1 if unknown
	TopicLag int64 // uncommitted records in all partitions of the topics

	UnreadPartitions  int // partitions that no member of the group reads, or whose lag this node cannot measure
	WaitingPartitions int // this node's partitions whose next record cannot be located, fetched, delivered or dead-lettered yet
	ForeignPartitions int // partitions that another spoolraft cluster reads, so that this one misses their records
	MissingTopics     []string
	ForbiddenTopics   []string // topics that the Kafka user may not access
	BrokersAway       int

	DeadLetters        uint64 // records dead-lettered since the channel was loaded; the counts below cover the same period
	DeadLetterFailures uint64 // attempts to write a dead letter that Kafka did not accept
	Rebalances         uint64
	DeletedRecords     uint64 // offsets that Kafka deleted before this node read them
	LastError          string // "" if there has been none
	LastErrorAt        time.Time

	AtLeastOnce   string // why the channel is not exactly-once; "" if it is
	PassedRecords uint64 // records that this node has moved past, whatever their outcome
	Jumps         uint64
	GroupSkips    uint64      // times that something else had moved the group's offset forward, or held a partition at a check
	LatestJumps   []KafkaJump // oldest first
}

// KafkaJump reports that a channel has repeated or skipped records of a partition, or may have.
type KafkaJump struct {
	At          time.Time
	Topic       string
	Partition   int32
	Effect      string // JumpRepeated, JumpSkipped or JumpUncertain
	FirstOffset int64
	LastOffset  int64 // -1 with JumpUncertain
	Cause       string
}

// These are the effects of a [KafkaJump].
const (
	JumpRepeated  = "repeated"
	JumpSkipped   = "skipped"
	JumpUncertain = "uncertain" // the channel cannot tell whether it has read the records around the offset
)

func (p *parser) ingress(at string, raw []byte) (k *KafkaIngress) {
	p.object(at, raw, fields{"kafka": func(at string, raw []byte) { k = p.kafka(at, raw) }}, "kafka")
	return k
}

func (p *parser) kafka(at string, raw []byte) *KafkaIngress {
	k := &KafkaIngress{Topics: make([]string, 1), Attempts: defaultKafkaAttempts}
	var more []string
	var start string
	var useRecordKey *bool
	const address = "an address of the form host:port, with a numeric port and no spaces"
	const topic = "the name of a topic: 1 to 249 characters of A-Z a-z 0-9 . _ -"
	p.object(at, raw, fields{
		"brokers":             func(at string, raw []byte) { k.Brokers = p.texts(at, raw, maxBrokers, isAddress, address) },
		"topic":               p.text(&k.Topics[0], isTopic, topic),
		"more_topics":         func(at string, raw []byte) { more = p.texts(at, raw, maxTopics, isTopic, topic) },
		"group":               p.text(&k.Group, func(s string) bool { return s != "" && isFieldValue(s) }, "the name of a consumer group"),
		"dead_letter_topic":   p.text(&k.DeadLetter, isTopic, topic),
		"attempts":            p.integer(&k.Attempts, 1, maxAttempts),
		"start":               p.text(&start, func(s string) bool { return s == "oldest" || s == "newest" }, `"oldest" or "newest"`),
		"use_record_key":      p.optionalFlag(&useRecordKey),
		"envelope":            p.flag(&k.Envelope),
		"key_as_group":        p.flag(&k.KeyAsGroup),
		"tls":                 func(at string, raw []byte) { k.TLS = p.kafkaTLS(at, raw) },
		"sasl":                func(at string, raw []byte) { k.SASL = p.kafkaSASL(at, raw) },
		"fail_on_no_response": p.flag(&k.FailOnNoResponse),
	}, "brokers", "topic", "group")
	k.Topics = append(k.Topics, more...)
	k.Newest = start == "newest"
	k.Fallback = fallbackFor(useRecordKey)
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
		return func(at string, raw []byte) { s.OAuth = &oauth; read(at, raw) }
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

// These patterns are the syntax of SASL extensions in RFC 7628, section 3.1.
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

// isTokenURL reports whether s is an HTTP or HTTPS URL without credentials. Credentials are not allowed,
// because every node would store them and show them in errors.
func isTokenURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && isWebURL(s) && u.User == nil && !slices.ContainsFunc(slices.Collect(maps.Keys(u.Query())), credential.MatchString)
}

// secret parses a field that must be a reference to an environment variable. It rejects a literal secret,
// because every node would store and display it.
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

// optionalFlag is like flag, but leaves nil if the field is missing.
func (p *parser) optionalFlag(to **bool) func(at string, raw []byte) {
	return func(at string, raw []byte) {
		*to = new(bool)
		p.flag(*to)(at, raw)
	}
}

// texts reads a non-empty array of strings.
func (p *parser) texts(at string, raw []byte, maxItems int, valid func(string) bool, what string) []string {
	items := p.array(at, raw)
	if len(items) < 1 || len(items) > maxItems {
		p.fail(at, fmt.Sprintf("must have 1 to %d items", maxItems))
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
