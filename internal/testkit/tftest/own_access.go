package tftest

import (
	"regexp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// ServicePassword is the password of the user "payments-service" of the examples.
const ServicePassword = "first-s3cret"

var versionWithoutWriteOnly = regexp.MustCompile(`^\w+ v1\.(8|9|10)\.`)

// WithOwnAccess gives a test its own RabbitMQ vhost and user, by renaming the vhost "payments" and the user
// "payments-service" in an example's configuration. It sets the password, and deletes the vhost and the user when the
// test ends.
func (c *CLI) WithOwnAccess(broker *rmqtest.Broker, vhost, config string) string {
	c.t.Helper()
	if strings.Contains(config, "password_wo") && versionWithoutWriteOnly.MatchString(c.Must("version")) {
		c.t.Skip("write-only attributes need Terraform or OpenTofu 1.11")
	}
	c.t.Cleanup(func() {
		rmqtest.Request(c.t, broker, "DELETE", "/api/vhosts/"+vhost, nil)
		rmqtest.Request(c.t, broker, "DELETE", "/api/users/"+vhost+"-service", nil)
	})
	c.Env = append(c.Env, "TF_VAR_service_password="+ServicePassword)
	const label = `"payments" {` // a resource's label is not renamed, so its address stays the same
	return strings.NewReplacer(label, label, `"payments`, `"`+vhost).Replace(config)
}
