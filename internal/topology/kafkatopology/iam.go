package kafkatopology

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

var (
	clusterPattern = regexp.MustCompile(`^(arn:[\w*-]+:kafka:[\w*-]+:[\d*]+:)cluster(/[\w*-]+/[\w*-]+)$`)
	// iamLiteral escapes IAM's wildcards and variables, which a group's name may contain.
	iamLiteral = strings.NewReplacer("*", "${*}", "?", "${?}", "$", "${$}")
	// iamActions has the actions that stand for an ACL's resource type and operation.
	iamActions = map[[2]string][]string{
		{ResourceTopic, OperationRead}:            {"DescribeTopic", "ReadData"},
		{ResourceTopic, OperationWrite}:           {"DescribeTopic", "WriteData"},
		{ResourceTopic, OperationDescribe}:        {"DescribeTopic"},
		{ResourceTopic, OperationDescribeConfigs}: {"DescribeTopicDynamicConfiguration"},
		{ResourceGroup, OperationRead}:            {"DescribeGroup", "AlterGroup"},
		{ResourceGroup, OperationDescribe}:        {"DescribeGroup"},
	}
)

// iamGrant translates the [ACLs] of roles into an IAM policy for Amazon MSK, where Kafka's ACLs have no effect under
// IAM access control.
func iamGrant(cluster string, roles ...topology.Access) (topology.Grant, error) {
	arn := clusterPattern.FindStringSubmatch(cluster)
	if arn == nil {
		return topology.Grant{}, fmt.Errorf("%q is not the ARN of an MSK cluster: use "+
			"arn:aws:kafka:REGION:ACCOUNT:cluster/NAME/UUID, where a part may be *", cluster)
	}
	type statement struct {
		Effect, Action string
		Resource       []string
	}
	var statements []statement
	isAllowed := map[[2]string]bool{}
	allow := func(action, resource string) {
		if isAllowed[[2]string{action, resource}] {
			return
		}
		isAllowed[[2]string{action, resource}] = true

		action = "kafka-cluster:" + action
		i := slices.IndexFunc(statements, func(s statement) bool { return s.Action == action })
		if i < 0 {
			i, statements = len(statements), append(statements, statement{Effect: "Allow", Action: action})
		}
		statements[i].Resource = append(statements[i].Resource, resource)
	}
	allow("Connect", cluster)
	g := topology.Grant{For: roles}
	for _, access := range roles {
		acls, err := ACLs(access.Manifest, access.Role)
		if err != nil {
			return g, err
		}
		for _, acl := range acls {
			for _, action := range iamActions[[2]string{acl.ResourceType, acl.Operation}] {
				allow(action, arn[1]+strings.ToLower(acl.ResourceType)+arn[2]+"/"+iamLiteral.Replace(acl.ResourceName))
			}
			if acl.Operation == OperationWrite {
				allow("WriteDataIdempotently", cluster)
			}
		}
		if access.Role == topology.AccessOperator {
			g.Notes = []string{"To find topics without a manifest and to audit, also allow the three Describe actions " +
				"on all topics and groups. To read waiting retries, also allow ReadData on the hold topics."}
		}
	}
	g.Policy = topology.EncodePolicy(struct {
		Version   string
		Statement []statement
	}{"2012-10-17", statements})
	return g, nil
}
