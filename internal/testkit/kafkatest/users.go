package kafkatest

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

const (
	// SuperUser may do everything, and logs in with any mechanism.
	SuperUser = "admin"
	// Password is the password of every user.
	Password = "kafkatest-7Qx2-secret"
)

// Token is an unsigned OAUTHBEARER token of a user.
func Token(user string, lifetime time.Duration) string {
	encode, now := base64.RawURLEncoding.EncodeToString, time.Now().Unix()
	claims := fmt.Appendf(nil, `{"sub":%q,"iat":%d,"exp":%d}`, user, now-1, now+int64(lifetime.Seconds()))
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(claims) + "."
}

// ACL allows operations on a resource.
type ACL struct {
	Resource kmsg.ACLResourceType
	Name     string
	// Prefixed makes Name a prefix.
	Prefixed   bool
	Operations []kadm.ACLOperation
}

// TopicACL allows operations on a topic.
func TopicACL(name string, operations ...kadm.ACLOperation) ACL {
	return ACL{Resource: kmsg.ACLResourceTypeTopic, Name: name, Operations: operations}
}

// GroupACL allows operations on a group.
func GroupACL(name string, operations ...kadm.ACLOperation) ACL {
	return ACL{Resource: kmsg.ACLResourceTypeGroup, Name: name, Operations: operations}
}

// ClusterACL allows operations on the cluster.
func ClusterACL(operations ...kadm.ACLOperation) ACL {
	return ACL{Resource: kmsg.ACLResourceTypeCluster, Name: "kafka-cluster", Operations: operations}
}

// AddUser creates a SCRAM-SHA-512 user with exactly these ACLs, and waits until every running node knows it.
func (c *Cluster) AddUser(ctx context.Context, acls ...ACL) (kafkaapi.Config, error) {
	cfg := kafkaapi.Config{
		Brokers: c.Addresses(SASL), Mechanism: kafkaapi.ScramSHA512, Username: "user-" + rand.Text(), Password: Password,
	}
	return cfg, c.withAdmin(ctx, func(client *kgo.Client, adm *kadm.Client) error {
		if err := setPassword(ctx, adm, cfg.Username, kadm.ScramSha512); err != nil {
			return err
		}
		if err := createACLs(ctx, client, cfg.Username, acls); err != nil {
			return err
		}
		return c.awaitMetadata(ctx, client)
	})
}

// Allow adds ACLs to a user, and waits until every running node knows them.
func (c *Cluster) Allow(ctx context.Context, user string, acls ...ACL) error {
	return c.withAdmin(ctx, func(client *kgo.Client, _ *kadm.Client) error {
		if err := createACLs(ctx, client, user, acls); err != nil {
			return err
		}
		return c.awaitMetadata(ctx, client)
	})
}

func setPassword(ctx context.Context, adm *kadm.Client, user string, mechanism kadm.ScramMechanism) error {
	responses, err := adm.AlterUserSCRAMs(ctx, nil,
		[]kadm.UpsertSCRAM{{User: user, Mechanism: mechanism, Iterations: 4096, Password: Password}})
	return errors.Join(err, responses.Error())
}

func createACLs(ctx context.Context, client *kgo.Client, user string, acls []ACL) error {
	request := kmsg.NewPtrCreateACLsRequest()
	for _, acl := range acls {
		pattern := kmsg.ACLResourcePatternTypeLiteral
		if acl.Prefixed {
			pattern = kmsg.ACLResourcePatternTypePrefixed
		}
		for _, operation := range acl.Operations {
			request.Creations = append(request.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: acl.Resource, ResourceName: acl.Name, ResourcePatternType: pattern, Principal: "User:" + user,
				Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow,
			})
		}
	}
	if len(request.Creations) == 0 {
		return nil
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for i, result := range response.Results {
		if result.ErrorCode != 0 {
			return fmt.Errorf("creating the ACL %+v: error code %d", request.Creations[i], result.ErrorCode)
		}
	}
	return nil
}
