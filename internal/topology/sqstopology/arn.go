package sqstopology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// awsPartition is an AWS partition, with the prefix of its region names and the domain of its hosts.
type awsPartition struct{ name, regionPrefix, domain string }

// awsPartitions are matched by region prefix, in order. The last entry matches all other regions.
var awsPartitions = []awsPartition{
	{"aws-cn", "cn-", "amazonaws.com.cn"},
	{"aws-us-gov", "us-gov-", "amazonaws.com"},
	{"aws-iso-b", "us-isob-", "sc2s.sgov.gov"},
	{"aws-iso-e", "eu-isoe-", "cloud.adc-e.uk"},
	{"aws-iso-f", "us-isof-", "csp.hci.ic.gov"},
	{"aws-iso", "us-iso-", "c2s.ic.gov"},
	{"aws-eusc", "eusc-", "amazonaws.eu"},
	{"aws", "", "amazonaws.com"},
}

// PartitionOf is the partition of a region: "aws", "aws-cn", "aws-us-gov" and so on.
func PartitionOf(region string) string {
	i := slices.IndexFunc(awsPartitions, func(p awsPartition) bool { return strings.HasPrefix(region, p.regionPrefix) })
	return awsPartitions[i].name // the last prefix always matches
}

func (id Identity) partition() string {
	return cmp.Or(id.Partition, PartitionOf(id.Region))
}

// HasLocation reports whether the region and account are known. ARNs and URLs need both.
func (id Identity) HasLocation() bool { return id.Region != "" && id.Account != "" }

// ARN returns the ARN of a queue in the topic's region and account, or "" if either is unknown.
func (id Identity) ARN(queueName string) string {
	if !id.HasLocation() || queueName == "" {
		return ""
	}
	return fmt.Sprintf("arn:%s:sqs:%s:%s:%s", id.partition(), id.Region, id.Account, queueName)
}

// URL returns the URL of a queue in the topic's region and account, or "" if either is unknown. An empty endpoint means
// AWS's regional endpoint.
func (id Identity) URL(queueName, endpoint string) string {
	if !id.HasLocation() || queueName == "" {
		return ""
	}
	if endpoint == "" {
		endpoint = "https://sqs." + id.Region + "." + id.domain()
	}
	return strings.TrimRight(endpoint, "/") + "/" + id.Account + "/" + queueName
}

func (id Identity) domain() string {
	for _, p := range awsPartitions {
		if p.name == id.partition() {
			return p.domain
		}
	}
	return awsPartitions[len(awsPartitions)-1].domain
}

// ParseARN returns the location and name in a queue's ARN. It sets only Partition, Region, Account and FIFO in the
// identity.
func ParseARN(text string) (id Identity, queueName string, err error) {
	parts := strings.Split(text, ":")
	if len(parts) != 6 || parts[0] != "arn" || parts[2] != "sqs" {
		return Identity{}, "", fmt.Errorf("%q is not the ARN of a queue, which looks like arn:aws:sqs:us-east-1:123456789012:orders", text)
	}
	id = Identity{Partition: parts[1], Region: parts[3], Account: parts[4], FIFO: strings.HasSuffix(parts[5], fifoSuffix)}
	if id.Partition == "" || !id.HasLocation() {
		return Identity{}, "", fmt.Errorf("ARN %q: it lacks the partition, the region or the account", text)
	}
	if err := cmp.Or(id.validateLocation(), id.validateSQSQueue("queue", parts[5])); err != nil {
		return Identity{}, "", fmt.Errorf("ARN %q: %w", text, err)
	}
	return id, parts[5], nil
}

// location names a topic's region and account. A manifest without a work queue has them in an ARN whose queue name is
// empty.
func location(m topology.Manifest) string {
	parts := strings.Split(m.WorkQueue.ARN, ":")
	if len(parts) != 6 {
		return ""
	}
	return fmt.Sprintf("in region %s of account %s", parts[3], parts[4])
}

// validateLocation rejects a malformed account, region or partition. Each may be empty.
func (id Identity) validateLocation() error {
	switch {
	case id.Account != "" && !awsAccount.MatchString(id.Account):
		return fmt.Errorf("account id %q: an AWS account id has 12 digits, leading zeros included; write it as a string", id.Account)
	case id.Region != "" && !awsRegion.MatchString(id.Region):
		return fmt.Errorf("region %q: use a region name such as us-east-1", id.Region)
	case id.Partition != "" && !awsRegion.MatchString(id.Partition):
		return fmt.Errorf("partition %q: use a partition name such as aws or aws-cn", id.Partition)
	}
	return nil
}
