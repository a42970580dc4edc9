package kafkatest

import (
	"fmt"
	"strings"
)

// settings returns the configuration of a broker that is also a controller.
func (b *Broker) settings() (string, error) {
	identity, err := b.CA.Issue("127.0.0.1")
	if err != nil {
		return "", err
	}
	size := len(b.controllers)
	quorum := size/2 + 1
	controllers := make([]string, size)
	for n, address := range b.controllers {
		controllers[n] = fmt.Sprintf("%d@%s", n+1, address)
	}
	line := func(pem string) string { return strings.ReplaceAll(strings.TrimSpace(pem), "\n", `\n`) }
	return strings.Join([]string{
		"process.roles=broker,controller",
		fmt.Sprint("node.id=", b.id),
		"broker.session.timeout.ms=4000", // a killed broker cannot rejoin for this long
		"broker.heartbeat.interval.ms=500",
		"controller.quorum.voters=" + strings.Join(controllers, ","),
		"controller.listener.names=CONTROLLER",
		fmt.Sprintf("listeners=PLAIN://%s,TLS://%s,SASL://%s,CONTROLLER://%s", b.Plain, b.TLS, b.SASL, b.controllers[b.id-1]),
		fmt.Sprintf("advertised.listeners=PLAIN://%s,TLS://%s,SASL://%s", b.Plain, b.TLS, b.SASL),
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAIN:PLAINTEXT,TLS:SSL,SASL:SASL_SSL",
		"inter.broker.listener.name=PLAIN",
		"log.dirs=" + b.file("data"),
		"log.cleaner.dedupe.buffer.size=4000000",

		fmt.Sprint("default.replication.factor=", size),
		fmt.Sprint("min.insync.replicas=", quorum),
		fmt.Sprint("offsets.topic.replication.factor=", size),
		"offsets.topic.num.partitions=1",
		fmt.Sprint("transaction.state.log.replication.factor=", size),
		fmt.Sprint("transaction.state.log.min.isr=", quorum),
		"transaction.state.log.num.partitions=1",
		"group.initial.rebalance.delay.ms=0",
		"auto.create.topics.enable=false",

		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:ANONYMOUS;User:CN=127.0.0.1;User:" + User,

		"ssl.keystore.type=PEM",
		"ssl.keystore.certificate.chain=" + line(identity.Certificate),
		"ssl.keystore.key=" + line(identity.Key),
		"ssl.truststore.type=PEM",
		"ssl.truststore.certificates=" + line(b.CA.Certificate),
		"listener.name.tls.ssl.client.auth=required",

		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		fmt.Sprintf(`listener.name.sasl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_%s=%q user_%s=%[2]q;`,
			User, Password, LimitedUser),
		"listener.name.sasl.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"listener.name.sasl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		// The broker accepts unsigned tokens; see [Token].
		"listener.name.sasl.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;",
	}, "\n") + "\n", nil
}
