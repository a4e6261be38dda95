package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/job/trainer"
	"choir.example/internal/reasons"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

var (
	defaultReason = reasons.New(reasons.TaskFailed).Sentence()
	trainerReason = reasons.New(reasons.TrainerFailed).Sentence()
	sharedReason  = reasons.New(reasons.TrainerFailedShared).Sentence()
)

func TestWhenLastLinesLeave(t *testing.T) {
	t.Parallel()
	failure := fmt.Errorf("train: %w", &trainer.Error{Err: errors.New("no\x1b[2J\xffage"),
		Lines: []string{strings.Repeat("x", 300)}})
	lines := []string{strings.Repeat("x", 197) + "…", "no [2J\ufffdage"}
	for _, c := range []struct {
		name           string
		share, allowed bool
		protection     string
		why            error
		reason         string
		lines          []string
	}{
		{"default", false, true, "", failure, trainerReason, nil},
		{"shared", true, true, "", failure, sharedReason, lines},
		{"no figures", true, false, "", failure, trainerReason, nil},
		{"masked", true, true, "masks", failure, defaultReason, nil},
		{"private", true, true, "noise", failure, defaultReason, nil},
		{"protected node", true, true, "policy", failure, defaultReason, nil},
		{"other error", true, true, "", errors.New("row 7"), defaultReason, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestFederation(t, "test")
			w := p.worker(t.TempDir(), outbox.Observer{})
			w.ErrorSharing.Share, w.ErrorSharing.Allowed = c.share, func() bool { return c.allowed }
			task := training.NewTask(p.StatisticsTask(p.Certify("coordinator", "c1"), "c1"))
			switch c.protection {
			case "masks":
				task.Spec.Declared.Masks.On = true
			case "noise":
				task.Spec.Declared.Privacy.Protect = "example"
			case "policy":
				w.Trainer.Policy.Protect = "example"
			}
			w.Decline(t.Context(), task, c.why)
			poll := func() *choirv1.Decline {
				req := &choirv1.PollRequest{}
				w.AddToPoll(req)
				return req.Declined[0]
			}
			poll() // this poll gets no response
			if d := poll(); d.Reason != c.reason || !slices.Equal(d.TrainerLines, c.lines) {
				t.Errorf("%s: it tells %v", c.name, d)
			}
			if sent := w.ErrorSharing.Sent(); len(sent) != min(1, len(c.lines)) ||
				len(sent) > 0 && !slices.Equal(sent[0].Lines, c.lines) {
				t.Errorf("%s: the owner reads %v", c.name, sent)
			}
			c.allowed = false
			if d := poll(); d.TrainerLines != nil || d.Reason == sharedReason {
				t.Errorf("%s: after a cap it tells %v", c.name, d)
			}
		})
	}
}
