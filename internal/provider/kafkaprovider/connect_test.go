package kafkaprovider_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testcert"
)

func (w *workspace) connect(listener kafkatest.Listener, settings ...string) {
	w.Provider = fmt.Sprintf("kafka = { brokers = %q, %s }",
		strings.Join(w.cluster.Addresses(listener), ","), strings.Join(settings, ", "))
}

func login(mechanism, user, password string) string {
	return fmt.Sprintf("sasl_mechanism = %q, username = %q, password = %q", mechanism, user, password)
}

// TestDocumentedPermissions runs Terraform with only the ACLs that the troubleshooting page lists.
func TestDocumentedPermissions(t *testing.T) {
	w := setup(t)
	prefixed := func(acl kafkatest.ACL) kafkatest.ACL { acl.Prefixed = true; return acl }
	user := w.cluster.User(t, prefixed(kafkatest.GroupACL(w.prefix, kadm.OpDescribe)),
		prefixed(kafkatest.TopicACL(w.prefix, kadm.OpDescribe, kadm.OpDescribeConfigs)))
	w.connect(kafkatest.SASL, login(user.Mechanism, user.Username, user.Password))
	w.with(dlq(), topic()).Run(true, "plan").Says("was not checked", "allow the user Create").Omits("similar warning")
	w.Run(false, "apply", "-auto-approve").Says("allow the user Create")

	w.Must(w.cluster.Allow(t.Context(), user.Username,
		prefixed(kafkatest.TopicACL(w.prefix, kadm.OpCreate, kadm.OpDelete, kadm.OpAlter, kadm.OpAlterConfigs))))
	w.Apply().Omits("Warning", user.Password)
	w.commit("@-consumer", "@", 0, "")
	w.with(dlq(), topic(`retention = "1d"`, "partitions = 7")).Apply().Omits("not checked")
	w.State().Omits(user.Password, "127.0.0.1")

	w.with(dlq(), topic(`retention = "2d"`, "partitions = 7", `group_id = "@-2"`)).
		Run(false, "apply", "-auto-approve").Says("was not checked", "allow the user Read")
	w.hasConfigs("@", "retention.ms=86400000")
	w.Must(w.cluster.Allow(t.Context(), user.Username,
		prefixed(kafkatest.TopicACL(w.prefix, kadm.OpRead)), prefixed(kafkatest.GroupACL(w.prefix, kadm.OpRead))))
	w.Apply()
	w.hasCommit("@-2", "@", 0, "")
	w.Apply("-destroy").Omits("Warning")
}

func TestPlanWithoutPermissionsFails(t *testing.T) {
	w := setup(t)
	user := w.cluster.User(t)
	w.connect(kafkatest.SASL, login(user.Mechanism, user.Username, user.Password))
	w.with(dlq()).PlanFails().Says("allow the user Describe")

	w.create("@", 1)
	w.Must(w.cluster.Allow(t.Context(), user.Username,
		kafkatest.TopicACL(w.prefix, kadm.OpRead), kafkatest.GroupACL(w.name("@-consumer"), kadm.OpRead)))
	w.with(lone(existing)).Apply().Says("was not checked", "allow the user DescribeConfigs")
}

func TestInvalidSettings(t *testing.T) {
	w := setup(t)
	w.connect(kafkatest.SASL, `password = "misplaced-secret"`)
	w.with(dlq()).PlanFails().Says("Invalid Kafka configuration").Omits("misplaced-secret")
}

func TestMutualTLSAndEveryMechanism(t *testing.T) {
	t.Parallel()
	pair := testcert.New(t)
	w := newWorkspace(t, kafkatest.New(t, kafkatest.Options{TLS: &pair, MutualTLS: true}))
	certs := fmt.Sprintf("ca_cert = %q, client_cert = %q, client_key = %q", pair.CertFile, pair.Cert, pair.Key)
	token := kafkatest.Token(kafkatest.SuperUser, time.Hour)
	secrets := []string{kafkatest.Password, token, strings.Fields(pair.Key)[3]}
	w.connect(kafkatest.TLS, certs)
	w.with(dlq()).Apply().Omits(secrets...)
	for _, sasl := range []string{
		login(kafkaapi.Plain, kafkatest.SuperUser, kafkatest.Password),
		login(kafkaapi.ScramSHA256, kafkatest.SuperUser, kafkatest.Password),
		login(kafkaapi.ScramSHA512, kafkatest.SuperUser, kafkatest.Password),
		fmt.Sprintf("sasl_mechanism = %q, token = %q", kafkaapi.OAuthBearer, token),
	} {
		w.connect(kafkatest.SASLTLS, certs, sasl)
		w.with(dlq()).PlanIsEmpty().Omits(append(secrets, "Warning")...)
	}
	w.State().Says("topic_settings").Omits(secrets...)
	w.connect(kafkatest.SASLTLS, certs, login(kafkaapi.Plain, kafkatest.SuperUser, "wrong-secret"))
	w.with(dlq()).PlanFails().Says("check the credentials").Omits("wrong-secret")
	w.connect(kafkatest.TLS, fmt.Sprintf("ca_cert = %q", pair.CertFile))
	w.with(dlq()).PlanFails().Says("Cannot connect to Kafka")
}
