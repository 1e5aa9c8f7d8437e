package sqsprovider

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-log/tflog"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// runtime is the shared state of the SQS resources in one run, which is one plan or apply. The first resource that
// needs the client creates it, so a configuration without SQS resources never contacts AWS.
type runtime struct {
	*tfutil.Run
	isDestroy func(context.Context) bool

	cfg sqsadmin.Config
	// defaultTags may be unknown while planning, or have unknown values.
	defaultTags types.Map
	// isConfigUnknown is true if some part of the configuration is only known after another resource was applied.
	isConfigUnknown bool

	once   sync.Once
	client *sqsadmin.Client
	err    error
	mu     sync.Mutex
	// liveAttributes has the queues that this run has refreshed, and plannedAttributes the queues that it has planned,
	// by ARN. Planned attributes are nil if they are unknown.
	liveAttributes, plannedAttributes map[string]sqstopology.Attributes
	// storedAttributes has the refreshed queues as the state had them before, by ARN.
	storedAttributes map[string]sqstopology.Attributes
	// shortenedQueues has the queues whose retention this run lowers, by ARN.
	shortenedQueues map[string]bool
	// deadLetterChecks has the checks of the topics that redrive to a queue, by its ARN.
	deadLetterChecks map[string][]deadLetterCheck
	// kmsKeys has the KMS keys of the planned queues, by ARN.
	kmsKeys map[string]plannedKey
	// failureQueueNames has the names of the planned dead-letter and parked queues.
	failureQueueNames map[failureQueueKey]string

	// claims records which queues the resources plan to create, keep, use or destroy, to detect conflicts.
	claims        tfutil.Claims
	deletedQueues tfutil.Deletions

	// unusableOnce and uncheckedOnce limit reportUnusable and warnUnchecked to one diagnostic each per run.
	unusableOnce, uncheckedOnce sync.Once
}

var errConfigUnknown = errors.New("the provider's SQS configuration is not known yet: " +
	"it depends on a resource that has not been applied; apply that first (terraform apply -target=...)")

// configure reads the configuration. The client resolves unset values later.
func (rt *runtime) configure(object types.Object, setup tfutil.Setup) diag.Diagnostics {
	var diags diag.Diagnostics
	rt.defaultTags = types.MapNull(types.StringType)
	if object.IsUnknown() {
		rt.isConfigUnknown, rt.defaultTags = true, types.MapUnknown(types.StringType)
		return diags
	}

	given := settings(object.Attributes())
	if tags, ok := given["default_tags"].(types.Map); ok {
		rt.defaultTags = tags
	}
	rt.defaultTags = withEnvironmentTags(rt.defaultTags, setup.Getenv)
	if ignored, ok := given["ignore_tags"]; ok && !tfutil.FullyKnown(ignored) {
		rt.defaultTags = types.MapUnknown(types.StringType) // so every queue's tags are unknown
	}

	var err error
	rt.cfg, err = given.clientConfig(setup.Getenv)
	rt.cfg.UserAgentVersion = setup.Version
	rt.cfg.Logf = func(ctx context.Context, msg string, fields map[string]any) { tflog.Debug(ctx, msg, fields) }
	rt.cfg.Progressf = func(ctx context.Context, msg string, fields map[string]any) { tflog.Info(ctx, msg, fields) }

	rt.isConfigUnknown = !given.isConnectionKnown()
	if rt.isConfigUnknown {
		return diags
	}

	if err != nil {
		diags.AddAttributeError(path.Root("sqs"), "Invalid SQS configuration", topology.Sentence(err))
	}
	given.warnOfUnused(rt.cfg, &diags)
	return diags
}

// location is a region and account, with the client for their queues.
type location struct {
	client *sqsadmin.Client
	// scope has only the region, account and partition.
	scope    sqstopology.Identity
	endpoint string
}

// locate returns the client, region and account. A plan can continue without them.
func (rt *runtime) locate(ctx context.Context) (location, error) {
	if rt.isConfigUnknown {
		return location{}, errConfigUnknown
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
		scope: sqstopology.Identity{Region: region, Account: account, Partition: sqstopology.PartitionOf(region)},
	}, nil
}

// address returns a queue's URL and ARN.
func (loc location) address(queue string) sqsadmin.Address {
	return sqsadmin.Address{Name: queue, URL: loc.scope.URL(queue, loc.endpoint), ARN: loc.scope.ARN(queue)}
}

// qualify adds the region and account to an identity.
func (loc location) qualify(id sqstopology.Identity) sqstopology.Identity {
	id.Region, id.Account, id.Partition = loc.scope.Region, loc.scope.Account, loc.scope.Partition
	return id
}

// checkSameLocation refuses a queue whose state names another region or account. The provider would orphan it, or
// mistake a local queue of the same name for it.
func (loc location) checkSameLocation(arn string) error {
	if arn == "" {
		return nil // it is being imported
	}
	stateScope, queue, err := sqstopology.ParseARN(arn)
	switch {
	case err != nil:
		return err
	case stateScope.Region == loc.scope.Region && stateScope.Account == loc.scope.Account:
		return nil
	}
	return fmt.Errorf("the state has queue %q in region %s of account %s, but the provider uses region %s of account "+
		"%s, so nothing was read or changed. Restore sqs.region and the credentials (or sqs.account_id), "+
		"or give the resource its own provider (provider = redeliver.ALIAS). "+
		"To leave that queue alone and create a new one here, remove it from the state (terraform state rm)",
		queue, stateScope.Region, stateScope.Account, loc.scope.Region, loc.scope.Account)
}

// reportUnusable reports why SQS cannot be used, once for all resources.
func (rt *runtime) reportUnusable(diags *diag.Diagnostics, err error) {
	rt.unusableOnce.Do(func() { tfutil.AddError(diags, "SQS cannot be used", err) })
}

// locateForRead is locate for a refresh. If it returns false, the state stays as it is.
func (rt *runtime) locateForRead(ctx context.Context, diags *diag.Diagnostics) (location, bool) {
	rt.Refreshed.Store(true)
	loc, err := rt.locate(ctx)
	switch {
	case errors.Is(err, errConfigUnknown):
		diags.AddWarning("Not compared with SQS", "The provider's SQS configuration is not known yet, "+
			"so this plan uses the last known state.")
	case err != nil:
		rt.reportUnusable(diags, err)
	default:
		return loc, true
	}
	return loc, false
}

// mergedTags are the default tags overridden by the resource's own, without ignored ones. The result is unknown if
// any tag is.
func (rt *runtime) mergedTags(resourceTags types.Map) types.Map {
	if !tfutil.FullyKnown(resourceTags) || !tfutil.FullyKnown(rt.defaultTags) {
		return types.MapUnknown(types.StringType)
	}
	merged := map[string]attr.Value{}
	for _, tags := range []types.Map{rt.defaultTags, resourceTags} {
		for key, value := range tags.Elements() {
			if !value.IsNull() && !rt.cfg.IgnoreTags.Match(key) { // null lets a condition leave out a tag
				merged[key] = value
			}
		}
	}
	return types.MapValueMust(types.StringType, merged)
}
