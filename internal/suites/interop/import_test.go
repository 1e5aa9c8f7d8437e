package interop_test

import (
	"regexp"
	"testing"
)

// checkImport lets a library declare its queues, and imports them as so many resources of its convention. The
// library must still start.
func checkImport(t *testing.T, b broker, program []string, convention string, resources int, flags ...string) {
	t.Helper()
	w := newWorkspace(t, b, "")
	running := w.startProgram(program)
	imported := w.redeliver(append([]string{"import-config"}, flags...)...)
	running.stop()
	t.Log(imported)
	if got := regexp.MustCompile(`convention += "`+convention+`"`).FindAllString(imported, -1); len(got) != resources {
		t.Errorf("%d resources have the convention %s, want %d", len(got), convention, resources)
	}
	w.write("imported.tf", imported)
	t.Log(w.terraform("apply", "-auto-approve"))
	w.startProgram(program)
	w.terraform("plan", "-detailed-exitcode")
}

func TestImportFromRabbitKit(t *testing.T) {
	parallel(t)
	for _, queueType := range []string{"classic", "quorum"} {
		t.Run(queueType, func(t *testing.T) {
			t.Parallel()
			checkImport(t, onRabbitMQ(t), rabbitKit(t, "auto_declare", queueType, "off"), "rabbitkit", 3)
		})
	}
}

func TestImportFromSpringKafka(t *testing.T) {
	parallel(t)
	b := onKafka(t)
	// The ladder is left out, because the provider would change the retention that Spring's retry topics have.
	checkImport(t, b, spring(t, "Kafka", "exponential"), "spring", 2, "--kafka", "--name-prefix", b.topic)
}
