package nodecmd

import (
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/node"
)

func TestStatusListsTheLastUpdates(t *testing.T) {
	t.Parallel()
	s := &node.Status{Declined: make([]node.Declined, 30)}
	for round := range uint64(1000) {
		s.Sent = append(s.Sent, node.Sent{Job: "toy", Round: round + 1})
	}
	for all, want := range map[bool]int{false: maxRecentLines, true: 1000} {
		var out strings.Builder
		if err := (&statusCommand{All: all}).printNode(&cli.Terminal{Out: &out}, s); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if strings.Count(text, " toy ") != want || !strings.Contains(text, " 1000.0 ") ||
			strings.Contains(text, "of 1000; add --all") == all ||
			strings.Contains(text, "of 30;") == all {
			t.Errorf("all: %v; the status is %.3000s", all, text)
		}
	}
}

func TestStatusSaysThatReleasesAreNotCompared(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	new(statusCommand).printLocalEvaluations(&cli.Terminal{Out: &out},
		&node.Status{Evaluations: []node.LocalEvaluation{{Model: "toy", NotEvaluated: "no rows"}}})
	const want = "installs releases of toy without first comparing their quality: no rows\n"
	if got := out.String(); got != want {
		t.Error(got)
	}
}
