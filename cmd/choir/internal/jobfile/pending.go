package jobfile

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/job"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// repeatedUpdate returns the job as its pending update leaves it, if the file repeats an update
// that was stored without keys. Otherwise it returns nil. Nothing records which keys such an update
// removed, so applying the file to the job's current settings would bring their values back.
func (s *Submission) repeatedUpdate(
	ctx context.Context, to Federation, present *choirv1.JobStatus,
) *choirv1.JobStatus {
	if present.PendingSpec == nil || len(present.PendingKeys) > 0 {
		return nil
	}
	pending := &choirv1.JobStatus{Spec: present.PendingSpec, TableSettings: present.TableSettings}
	if _, ok := s.describes(ctx, to, pending); !ok {
		return nil
	}
	// A file that also fits the current settings withdraws the update, unless it fits only because it
	// omits a key that the update changes.
	kept, ok := s.describes(ctx, to, present)
	changes, _ := job.SettingsChanges(present.Spec, pending.Spec) // applyTo reports the error
	omitted := func(c *choirv1.JobChange) bool { return slices.Contains(kept, c.Key) }
	if ok && !slices.ContainsFunc(changes, omitted) {
		return nil
	}
	return pending
}

// describes reports whether applying the file would leave a job's settings as they are, and which
// keys would be kept. It does not modify s.
func (s *Submission) describes(
	ctx context.Context, to Federation, status *choirv1.JobStatus,
) (kept []string, ok bool) {
	trial := *s
	trial.SubmitJobRequest = proto.CloneOf(s.SubmitJobRequest)
	kept, err := trial.applyTo(ctx, to, status, io.Discard)
	if err != nil {
		return nil, false
	}
	changes, err := job.SettingsChanges(status.Spec, trial.Spec)
	return kept, err == nil &&
		!slices.ContainsFunc(changes, func(c *choirv1.JobChange) bool { return !isStart(c.Key) })
}

// noteReplacement says that the update `next` replaces a pending one, and names the keys that only
// the pending one changed.
func (s *Submission) noteReplacement(pending, next *choirv1.JobUpdate, stderr io.Writer) {
	equal := func(a, b *choirv1.JobChange) bool { return proto.Equal(a, b) }
	if len(pending.GetChanges()) == 0 || len(next.GetChanges()) == 0 ||
		slices.EqualFunc(pending.Changes, next.Changes, equal) {
		return
	}
	var dropped []string
	for _, old := range pending.Changes {
		sameKey := func(c *choirv1.JobChange) bool { return c.Key == old.Key }
		if !slices.ContainsFunc(next.Changes, sameKey) && !slices.Contains(dropped, old.Key) {
			dropped = append(dropped, old.Key)
		}
	}
	note := "this update replaces the job's pending update"
	if s.DryRun {
		note = "this update would replace the job's pending update"
	}
	if dropped != nil {
		note += ", without its changes to " + strings.Join(dropped, ", ")
	}
	fmt.Fprintln(stderr, "choir: note:", note)
}
