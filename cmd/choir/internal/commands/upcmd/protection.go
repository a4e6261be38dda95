package upcmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/coordinator/state"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// A job must not go on training with less protection than job.yaml asks for. So choir up pauses it,
// whether or not the file can be applied. Its last release is still served.

// protectionGap is protection that job.yaml asks for and a job lacks. It is zero if there is none.
type protectionGap struct {
	what        string
	needsNewJob bool // no update can add it
}

// gapBetween compares the privacy settings that a job has with those that are wanted.
func gapBetween(has, want fedavg.Privacy) protectionGap {
	const rounding = 0.999 // epsilon may have been computed from the noise
	hasMasks, wantMasks := mechanism.MasksOf(has), mechanism.MasksOf(want)
	switch {
	case !want.Protects():
	case !has.Protects():
		return protectionGap{"differential privacy", true}
	case want.Epsilon > 0 && want.Epsilon < rounding*has.Epsilon,
		want.Delta > 0 && want.Delta < has.Delta,
		want.User != "" && want.User != has.User,
		mechanism.SharesNoise(has) && !mechanism.SharesNoise(want):
		return protectionGap{"stronger differential privacy", true}
	}
	switch {
	case !wantMasks.On:
	case !hasMasks.On:
		return protectionGap{what: "masked updates"}
	case wantMasks.HideAmong > hasMasks.HideAmong, wantMasks.Colluders > hasMasks.Colluders:
		return protectionGap{what: "higher thresholds for masks"}
	}
	return protectionGap{}
}

func (ch *chain) asksForProtection() bool {
	return ch.privacy.Protects() || mechanism.MasksOf(ch.privacy).On
}

// gapOf compares a job with job.yaml. The status must come from GetJob.
func (ch *chain) gapOf(s *choirv1.JobStatus) (protectionGap, error) {
	has, err := jobspec.Settings(&choirv1.JobSpec{Name: s.Name, Algorithm: s.Algorithm})
	if err != nil {
		return protectionGap{}, err
	}
	gap := gapBetween(has.Privacy, ch.privacy)
	if s.Name == ch.written.Name && ch.done.Job == ch.written && s.Update != nil &&
		s.Update.Waits == "" && !gap.needsNewJob { // its next round has the file's settings
		return protectionGap{}, nil
	}
	return gap, nil
}

// pauseEarly pauses weaker jobs before a run that is due can begin. Without a majority of the
// coordinators no round opens either, so it does not wait long, and leaves errors to train.
func (ch *chain) pauseEarly(ctx context.Context) {
	if ch.done.Job == ch.written || !ch.asksForProtection() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if f, err := ch.asOperator(ctx); err == nil {
		_ = ch.pauseWeakerJobs(ctx, f)
	}
}

// pauseWeakerJobs pauses the jobs that job.yaml stands for, if they protect less than it asks for:
// the job of its name, that of its earlier name, and recurring jobs of its model.
func (ch *chain) pauseWeakerJobs(ctx context.Context, f *client.Federation) error {
	if !ch.asksForProtection() {
		return nil
	}
	list, err := f.Operators().ListJobs(ctx, &choirv1.ListJobsRequest{})
	if err != nil {
		return client.Explain(err)
	}
	for _, listed := range list.Jobs {
		switch listed.State {
		case state.JobQueued, state.JobRunning, state.JobResting:
			if err := ch.pauseIfWeaker(ctx, f, listed.Name); err != nil {
				return usererr.WithHint(client.JobError(listed.Name, err), "job "+listed.Name+" may still "+
					"train with less protection; pause it with choir job pause "+listed.Name)
			}
		}
	}
	return nil
}

func (ch *chain) pauseIfWeaker(ctx context.Context, f *client.Federation, name string) error {
	s, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	if err != nil {
		return err
	}
	if name != ch.written.Name && name != ch.done.Job.Name && s.Spec.GetModel() != ch.model {
		return nil
	}
	gap, err := ch.gapOf(s)
	if err != nil || gap.what == "" {
		return err
	}
	_, err = f.Operators().ControlJob(ctx,
		&choirv1.ControlJobRequest{Name: name, Action: state.ActionPause, ForProtection: true})
	if err == nil {
		ch.say("choir: warning: job %s is paused, because it lacks the %s that %s asks for; nodes "+
			"keep serving its last release", name, gap.what, shopsfile.Job)
	}
	return err
}

// needsNewJob is the error for protection that no update can give a job.
func (ch *chain) needsNewJob(gap protectionGap) error {
	err := fmt.Errorf("job %s cannot get %s after it has started", ch.written.Name, gap.what)
	return usererr.WithHint(err, fmt.Sprintf("write %s in %s, and restart choir up; %s", ch.newJobKeys(),
		shopsfile.Job, ch.howToGoBack()))
}

// invalidProtection is the error for a job.yaml whose protection does not fit its other keys.
func (ch *chain) invalidProtection() error {
	steps := cmp.Or(hintOf(ch.invalid), "correct the file")
	if ch.privacy.Protects() && ch.job.Spec.EveryMs > 0 {
		steps = "a private job that recurs needs window: 30d and a file of public rows as validation; " +
			"without every it trains once, and needs neither"
	}
	if ch.privacy.Protects() && ch.written.Name == ch.done.Job.Name {
		steps += ". It must also be a new job: write " + ch.newJobKeys()
	}
	return usererr.WithHint(ch.invalid, steps+". Then restart choir up; "+ch.howToGoBack())
}

func (ch *chain) newJobKeys() string {
	return fmt.Sprintf("name: %s-private and model: %s", ch.written.Name, ch.model)
}

func (ch *chain) howToGoBack() string {
	return "to go on as before, undo the edit and run choir job resume " +
		cmp.Or(ch.done.Job.Name, ch.written.Name)
}
