package sqs

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-framework/types/basetypes"
	"github.com/hashicorp/terraform-plugin-log/tflog"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// runtime is what the SQS resources of one run share. Its client is made by the first that needs it: a configuration without
// any never touches AWS.
type runtime struct {
	*tfutil.Run

	cfg sqsadmin.Config
	// defaultTags may be unknown while planning, or have unknown values.
	defaultTags types.Map
	// unknown: some part of the configuration is only known after another resource was applied.
	unknown bool

	once   sync.Once
	client *sqsadmin.Client
	err    error
	mu     sync.Mutex
	// attributes are those of queues, by ARN, as this run read or plans them.
	attributes map[string]sqstopology.Attributes
	// serving are the names of the dead-letter and parked queues that this run plans.
	serving map[served]string

	claims tfutil.Claims
	gone   tfutil.Gone

	// said: why SQS cannot be used was reported. unchecked: that a plan could not ask was said.
	said, unchecked sync.Once
}

var errUnknown = errors.New("the provider's SQS configuration is not known yet: " +
	"it depends on a resource that has not been applied; apply that first (terraform apply -target=...)")

// configureSQS reads the configuration. It looks for nothing: what it leaves out the client looks for, once there is one.
func (rt *runtime) configureSQS(ctx context.Context, object types.Object, version string) diag.Diagnostics {
	var diags diag.Diagnostics
	rt.defaultTags = types.MapNull(types.StringType)
	if object.IsUnknown() {
		rt.unknown, rt.defaultTags = true, types.MapUnknown(types.StringType)
		return diags
	}
	var m configModel
	if !object.IsNull() {
		if diags.Append(object.As(ctx, &m, basetypes.ObjectAsOptions{})...); diags.HasError() {
			return diags
		}
		rt.defaultTags = m.DefaultTags
	}
	switch {
	case !tfutil.FullyKnown(m.IgnoreTags):
		rt.defaultTags = types.MapUnknown(types.StringType) // nor are the tags of any queue known
	case !m.IgnoreTags.IsNull():
		var ignored ignoreTagsModel
		diags.Append(m.IgnoreTags.As(ctx, &ignored, basetypes.ObjectAsOptions{})...)
		rt.cfg.IgnoreTags = sqsadmin.IgnoreTags{Keys: tfutil.StringsOf(ctx, ignored.Keys), Prefixes: tfutil.StringsOf(ctx, ignored.KeyPrefixes)}
	}
	for _, value := range []attr.Value{m.Region, m.Profile, m.Endpoint, m.AccessKey, m.SecretKey, m.SessionToken, m.AssumeRole, m.AccountID, m.MaxRetries, m.IgnoreTags} {
		rt.unknown = rt.unknown || !tfutil.FullyKnown(value)
	}
	if rt.unknown {
		return diags
	}
	rt.cfg = sqsadmin.Config{
		Region: m.Region.ValueString(), Profile: m.Profile.ValueString(), Endpoint: m.Endpoint.ValueString(),
		AccessKey: m.AccessKey.ValueString(), SecretKey: m.SecretKey.ValueString(), SessionToken: m.SessionToken.ValueString(),
		Account: m.AccountID.ValueString(), UserAgentVersion: version, IgnoreTags: rt.cfg.IgnoreTags,
		Logf:      func(ctx context.Context, msg string, fields map[string]any) { tflog.Debug(ctx, msg, fields) },
		Progressf: func(ctx context.Context, msg string, fields map[string]any) { tflog.Info(ctx, msg, fields) },
	}
	if !m.MaxRetries.IsNull() {
		n := int(m.MaxRetries.ValueInt64())
		rt.cfg.MaxRetries = &n
	}
	if !m.AssumeRole.IsNull() {
		var role assumeRoleModel
		diags.Append(m.AssumeRole.As(ctx, &role, basetypes.ObjectAsOptions{})...)
		rt.cfg.AssumeRole = sqsadmin.AssumeRole{ARN: role.RoleARN.ValueString(), SessionName: role.SessionName.ValueString(), ExternalID: role.ExternalID.ValueString()}
	}
	if err := rt.cfg.Validate(); err != nil {
		diags.AddAttributeError(path.Root("sqs"), "Invalid SQS configuration", tfutil.Sentence(err))
	}
	return diags
}

// location is where queues are, and the client that reaches them.
type location struct {
	client *sqsadmin.Client
	// where has region, account and partition; nothing of a topic.
	where    sqstopology.Identity
	endpoint string
}

// sqsPlace says where queues are. Who only plans can go on without.
func (rt *runtime) sqsPlace(ctx context.Context) (location, error) {
	if rt.unknown {
		return location{}, errUnknown
	}
	rt.once.Do(func() { rt.client, rt.err = sqsadmin.New(context.WithoutCancel(ctx), rt.cfg) })
	if rt.err != nil {
		return location{}, rt.err
	}
	account, err := rt.client.Account(ctx)
	if err != nil {
		return location{}, err
	}
	region := rt.client.Region()
	return location{
		client: rt.client, endpoint: rt.client.Endpoint(),
		where: sqstopology.Identity{Region: region, Account: account, Partition: sqstopology.PartitionOf(region)},
	}, nil
}

// address is that of a queue.
func (p location) address(queue string) sqsadmin.Address {
	return sqsadmin.Address{Name: queue, URL: p.where.URL(queue, p.endpoint), ARN: p.where.ARN(queue)}
}

// in is an identity at this place.
func (p location) in(id sqstopology.Identity) sqstopology.Identity {
	id.Region, id.Account, id.Partition = p.where.Region, p.where.Account, p.where.Partition
	return id
}

// refuseElsewhere refuses a queue that the state has at another place: it would be orphaned there, or another one of its
// name be taken for it.
func (p location) refuseElsewhere(arn string) error {
	if arn == "" {
		return nil // it is being imported
	}
	was, queue, err := sqstopology.ParseARN(arn)
	switch {
	case err != nil:
		return err
	case was.Region == p.where.Region && was.Account == p.where.Account:
		return nil
	}
	return fmt.Errorf("the state has queue %q in region %s of account %s, but the provider uses region %s of account "+
		"%s, so nothing was read or changed. Restore sqs.region and the credentials (or sqs.account_id), "+
		"or give the resource its own provider (provider = redeliver.ALIAS). "+
		"To leave that queue alone and create a new one here, remove it from the state (terraform state rm)",
		queue, was.Region, was.Account, p.where.Region, p.where.Account)
}

// saySQS says once why SQS cannot be used, which every resource needs.
func (rt *runtime) saySQS(diags *diag.Diagnostics, err error) {
	rt.said.Do(func() { tfutil.AddError(diags, "SQS cannot be used", err) })
}

// sqsReader returns where queues are for a refresh. While that is not known, or cannot be, the state is kept as it is.
func (rt *runtime) sqsReader(ctx context.Context, diags *diag.Diagnostics) (location, bool) {
	rt.Refreshed.Store(true)
	place, err := rt.sqsPlace(ctx)
	switch {
	case errors.Is(err, errUnknown):
		diags.AddWarning("Not compared with SQS", "The provider's SQS configuration is not known yet, "+
			"so this plan uses the last known state.")
	case err != nil:
		rt.saySQS(diags, err)
	default:
		return place, true
	}
	return place, false
}

// mergedTags are the default tags with a resource's own over them, without those that are ignored; unknown while any is
// not known.
func (rt *runtime) mergedTags(own types.Map) types.Map {
	if !tfutil.FullyKnown(own) || !tfutil.FullyKnown(rt.defaultTags) {
		return types.MapUnknown(types.StringType)
	}
	merged := map[string]attr.Value{}
	for _, tags := range []types.Map{rt.defaultTags, own} {
		for key, value := range tags.Elements() {
			if !value.IsNull() && !rt.cfg.IgnoreTags.Match(key) { // as if it were not written, so that a condition can leave out a tag
				merged[key] = value
			}
		}
	}
	return types.MapValueMust(types.StringType, merged)
}

// configured is what the framework hands every resource.
type configured struct{ rt *runtime }

func (c *configured) configure(data any, diags *diag.Diagnostics) {
	tfutil.RuntimeOf(data, &c.rt, diags)
}
