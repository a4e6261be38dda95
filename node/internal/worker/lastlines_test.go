package worker

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"choir.example/internal/job/trainer"
	"choir.example/node/internal/outbox"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

func TestWhenLastLinesLeave(t *testing.T) {
	t.Parallel()
	failure := fmt.Errorf("train: %w", &trainer.Error{Err: errors.New("no\x1b[2J\xffage"),
		Lines: []string{strings.Repeat("x", 300)}})
	lines := []string{strings.Repeat("x", 197) + "…", "no [2J\ufffdage"}
	for _, c := range []struct {
		name                   string
		share, allowed, masked bool
		why                    error
		reason                 string
		lines                  []string
	}{
		{"default", false, true, false, failure, trainerReason, nil},
		{"shared", true, true, false, failure, sharedReason, lines},
		{"no figures", true, false, false, failure, trainerReason, nil},
		{"masked", true, true, true, failure, DefaultReason, nil},
		{"other error", true, true, false, errors.New("row 7"), DefaultReason, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newTestFederation(t, "test")
			w := p.worker(t.TempDir(), outbox.Observer{})
			w.LastLines.Share, w.LastLines.Allowed = c.share, func() bool { return c.allowed }
			task := training.NewTask(p.StatisticsTask(p.Certify("coordinator", "c1"), "c1"))
			task.Spec.Declared.Masks.On = c.masked
			w.Decline(t.Context(), task, c.why)
			poll := func() *choirv1.Decline {
				req := &choirv1.PollRequest{}
				w.AddToPoll(req)
				return req.Declined[0]
			}
			poll() // without an answer
			if d := poll(); d.Reason != c.reason || !slices.Equal(d.TrainerLines, c.lines) {
				t.Errorf("%s: it tells %v", c.name, d)
			}
			if sent := w.LastLines.Sent(); len(sent) != min(1, len(c.lines)) ||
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
