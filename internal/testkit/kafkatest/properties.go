package kafkatest

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
)

// properties is the configuration of the node at an index.
func (c *Cluster) properties(index int, opts Options) map[string]string {
	var voters, listeners []string
	for i, address := range c.addresses[controller] {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
	}
	for listener, addresses := range c.addresses {
		listeners = append(listeners, string(listener)+"://"+addresses[index])
	}
	replicas, inSync := strconv.Itoa(min(c.Nodes(), 3)), "1"
	if c.Nodes() >= 3 {
		inSync = "2"
	}
	p := map[string]string{
		"process.roles":             "broker,controller",
		"node.id":                   strconv.Itoa(index + 1),
		"controller.quorum.voters":  strings.Join(voters, ","),
		"controller.listener.names": string(controller),
		"listeners":                 strings.Join(listeners, ","),
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT," +
			"SSL:SSL,SASL_SSL:SASL_SSL",
		"authorizer.class.name":     "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":               "User:ANONYMOUS;User:CN=test;User:" + SuperUser,
		"sasl.enabled.mechanisms":   "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"auto.create.topics.enable": "false",

		"default.replication.factor":                       replicas,
		"min.insync.replicas":                              inSync,
		"offsets.topic.replication.factor":                 replicas,
		"transaction.state.log.replication.factor":         replicas,
		"transaction.state.log.min.isr":                    inSync,
		"share.coordinator.state.topic.replication.factor": replicas,
		"share.coordinator.state.topic.min.isr":            inSync,
		"auto.leader.rebalance.enable":                     "false",

		// The rest makes tests quick and the node small.
		"offsets.topic.num.partitions":             replicas,
		"transaction.state.log.num.partitions":     "1",
		"group.initial.rebalance.delay.ms":         "0",
		"group.min.session.timeout.ms":             "1000",
		"group.consumer.min.session.timeout.ms":    "1000",
		"group.consumer.session.timeout.ms":        "10000",
		"group.consumer.min.heartbeat.interval.ms": "100",
		"group.consumer.heartbeat.interval.ms":     "500",
		"group.consumer.assignment.interval.ms":    "0",
		"broker.heartbeat.interval.ms":             "500",
		"broker.session.timeout.ms":                "3000",
		"log.initial.task.delay.ms":                "1000",
		"log.retention.check.interval.ms":          "1000",
		"log.segment.delete.delay.ms":              "1000",
		"log.cleaner.backoff.ms":                   "1000",
		"log.cleaner.dedupe.buffer.size":           "2097152",
		"num.network.threads":                      "2",
		"num.io.threads":                           "4",
		"background.threads":                       "2",
	}
	if opts.Partitionable {
		// Only the test may take a node away, so a busy node gets more time before it is fenced or loses its election.
		p["broker.session.timeout.ms"] = "9000"
		p["controller.quorum.fetch.timeout.ms"], p["controller.quorum.election.timeout.ms"] = "5000", "3000"
		p["controller.quorum.request.timeout.ms"] = "5000"
	}
	const module = "org.apache.kafka.common.security."
	for _, listener := range []string{"sasl_plaintext", "sasl_ssl"} {
		for mechanism, login := range map[string]string{
			"plain":         fmt.Sprintf("plain.PlainLoginModule required user_%s=%q;", SuperUser, Password),
			"scram-sha-256": "scram.ScramLoginModule required;",
			"scram-sha-512": "scram.ScramLoginModule required;",
			"oauthbearer":   `oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";`,
		} {
			p["listener.name."+listener+"."+mechanism+".sasl.jaas.config"] = module + login
		}
	}
	if pair := opts.TLS; pair != nil {
		p["ssl.keystore.type"], p["ssl.keystore.key"], p["ssl.keystore.certificate.chain"] = "PEM", pair.Key, pair.Cert
		p["ssl.truststore.type"], p["ssl.truststore.certificates"] = "PEM", pair.Cert
	}
	if opts.MutualTLS {
		p["ssl.client.auth"], p["listener.name.sasl_ssl.ssl.client.auth"] = "required", "required"
	}
	maps.Copy(p, opts.Properties)
	return p
}
