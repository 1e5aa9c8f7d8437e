package command

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const pauseLong = `Pause stops the running instances of a service from handling a topic. First no instance starts a new
call, and then each unsubscribes. Running calls finish, however long they take. The instances stay
ready, and a sidecar stays paused through its application's restart.

The pause ends with each process, and new instances are not paused. For a lasting pause, set
paused = true on the topic.

Messages that an instance has received and not started go back to the broker. On SQS, NATS and
RabbitMQ before 4.3, that can cost each of them one retry. A message that the broker would then
dead-letter still gets its call. On RabbitMQ, retries that wait in an instance run at the resume.`

const resumeLong = `Resume ends the pause that redeliver pause began, and waits until the instances have subscribed.
It ends neither the manifest's pause nor the application's own, and says if one remains.`

const pauseHelp = `Pass the address of each consumer's probes, or of each sidecar's --listen, with --replica. A name
covers all of its addresses. The instances need their token, from --action-token-file or
` + ops.EnvActionToken + `. Their other topics are not affected.

Exit codes:

    0  All instances have done it.
    1  An instance was missed, or no instance consumes a topic.
    2  The command failed.`

func (a *app) pauseCommand() *cobra.Command {
	var o ops.PauseOptions
	cmd := a.pauseAction(&cobra.Command{
		Use: "pause NAME|MANIFEST...", Short: "Pause the running consumers of a topic", Long: pauseLong,
		Example: "  redeliver pause orders.json --replica orders-replicas:9090\n" +
			"  redeliver pause orders.json --replica 10.0.0.7:9090 --replica 10.0.0.8:9090 --for 30m",
	}, &o)
	cmd.Flags().Var((*durationFlag)(&o.For), "for", "resume after this long, such as 30m; it shortens no earlier pause")
	cmd.Flag("for").DefValue = ""
	return cmd
}

func (a *app) resumeCommand() *cobra.Command {
	return a.pauseAction(&cobra.Command{
		Use: "resume NAME|MANIFEST...", Short: "Resume the consumers that redeliver pause has paused", Long: resumeLong,
		Example: "  redeliver resume orders.json --replica orders-replicas:9090",
	}, &ops.PauseOptions{Resume: true})
}

// pauseAction completes a command that pauses or resumes.
func (a *app) pauseAction(cmd *cobra.Command, o *ops.PauseOptions) *cobra.Command {
	cmd.Long += "\n\n" + pauseHelp
	cmd.Args = manifestArgs(1, 0)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("for") && o.For <= 0 {
			return usagef("--for is not positive: pass a length such as 30m, or remove the flag to pause until a resume")
		}
		return a.pause(cmd, args, *o)
	}

	a.addReplicaFlag(cmd)
	addActionTokenFlag(cmd)
	addActionLogFlag(cmd)
	return a.addDiscoveryFlags(cmd)
}

func (a *app) pause(cmd *cobra.Command, args []string, o ops.PauseOptions) error {
	replicas, err := a.replicasWithToken(cmd)
	if err != nil {
		return err
	}
	log, err := openActionLog(cmd)
	if err != nil {
		return err
	}
	manifests, err := a.topicsToPause(cmd.Context(), args)
	if err != nil {
		return err
	}

	result, err := log.Pause(cmd.Context(), requestOf(cmd), replicas, manifests, o)
	if len(result.Topics) == 0 {
		return err
	}
	return cmp.Or(a.printPause(result), err, findingsIf(!result.IsComplete()))
}

// topicsToPause refuses a name that belongs to several topics, such as that of a shared dead-letter queue.
func (a *app) topicsToPause(ctx context.Context, args []string) ([]topology.Manifest, error) {
	for _, arg := range args {
		if err := a.confirmName(ctx, arg); err != nil {
			return nil, err
		}
		if a.isManifests(arg) {
			continue
		}

		_, topics, err := a.lookup(ctx, arg)
		if err != nil {
			return nil, err
		}
		if len(topics) > 1 {
			return nil, usagef("%q belongs to %d topics: pass a manifest, or one of these:%s",
				arg, len(topics), listSelectors(topics))
		}
	}
	return a.topics(ctx, args)
}

func (a *app) printPause(result ops.PauseResult) error {
	if a.json() {
		return a.printJSON(result)
	}

	for _, topic := range result.Topics {
		title := "topic " + sanitize(topic.Topic)
		if topic.Group != "" {
			title += ", group " + sanitize(topic.Group)
		}
		a.printf("%s: %s\n", title, topic.Summary)
	}
	for _, missed := range result.Missed {
		a.printf("  %s instance %s: %s\n", a.styled(red, "missed:"), sanitize(missed.Address), sanitize(missed.Error))
	}
	a.printf("%s", a.notes(result.Notes))
	return nil
}
