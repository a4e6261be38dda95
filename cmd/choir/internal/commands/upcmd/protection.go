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

func (d *deployment) requiresProtection() bool {
	return d.privacy.Protects() || mechanism.MasksOf(d.privacy).On
}

// gapOf compares a job with job.yaml. The status must come from GetJob.
func (d *deployment) gapOf(s *choirv1.JobStatus) (protectionGap, error) {
	has, err := jobspec.Settings(&choirv1.JobSpec{Name: s.Name, Algorithm: s.Algorithm})
	if err != nil {
		return protectionGap{}, err
	}
	gap := gapBetween(has.Privacy, d.privacy)
	if s.Name == d.jobOnDisk.Name && d.state.Job == d.jobOnDisk && s.Update != nil &&
		s.Update.Waits == "" && !gap.needsNewJob { // its next round has the file's settings
		return protectionGap{}, nil
	}
	return gap, nil
}

// pauseBeforeStart pauses weaker jobs before a run that is due can begin. Without a majority of the
// coordinators no round opens either, so it does not wait long, and leaves errors to train.
func (d *deployment) pauseBeforeStart(ctx context.Context) {
	if d.state.Job == d.jobOnDisk || !d.requiresProtection() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if f, err := d.operatorClient(ctx); err == nil {
		_ = d.pauseWeakerJobs(ctx, f)
	}
}

// pauseWeakerJobs pauses the jobs that job.yaml stands for, if they protect less than it asks for:
// the job of its name, that of its earlier name, and recurring jobs of its model.
func (d *deployment) pauseWeakerJobs(ctx context.Context, f *client.Federation) error {
	if !d.requiresProtection() {
		return nil
	}
	list, err := f.Operators().ListJobs(ctx, &choirv1.ListJobsRequest{})
	if err != nil {
		return client.Explain(err)
	}
	for _, listed := range list.Jobs {
		switch listed.State {
		case state.JobQueued, state.JobRunning, state.JobResting:
			if err := d.pauseIfWeaker(ctx, f, listed.Name); err != nil {
				return usererr.WithHint(client.JobError(listed.Name, err), "job "+listed.Name+" may still "+
					"train with less protection; pause it with choir job pause "+listed.Name)
			}
		}
	}
	return nil
}

func (d *deployment) pauseIfWeaker(ctx context.Context, f *client.Federation, name string) error {
	s, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	if err != nil {
		return err
	}
	if name != d.jobOnDisk.Name && name != d.state.Job.Name && s.Spec.GetModel() != d.model {
		return nil
	}
	gap, err := d.gapOf(s)
	if err != nil || gap.what == "" {
		return err
	}
	_, err = f.Operators().ControlJob(ctx,
		&choirv1.ControlJobRequest{Name: name, Action: state.ActionPause, ForProtection: true})
	if err == nil {
		d.printf("choir: warning: job %s is paused, because it lacks the %s that %s asks for; nodes "+
			"keep serving its last release", name, gap.what, shopsfile.Job)
	}
	return err
}

// newJobError is the error for protection that no update can give a job.
func (d *deployment) newJobError(gap protectionGap) error {
	err := fmt.Errorf("job %s cannot get %s after it has started", d.jobOnDisk.Name, gap.what)
	return usererr.WithHint(err, fmt.Sprintf("write %s in %s, and restart choir up; %s",
		d.newJobKeys(),
		shopsfile.Job, d.revertHint()))
}

// invalidProtectionError is the error for a job.yaml whose protection does not fit its other keys.
func (d *deployment) invalidProtectionError() error {
	steps := cmp.Or(hintOf(d.jobErr), "correct the file")
	if d.privacy.Protects() && d.job.Spec.EveryMs > 0 {
		steps = "a private job that recurs needs window: 30d and a file of public rows as validation; " +
			"without every it trains once, and needs neither"
	}
	if d.privacy.Protects() && d.jobOnDisk.Name == d.state.Job.Name {
		steps += ". It must also be a new job: write " + d.newJobKeys()
	}
	return usererr.WithHint(d.jobErr, steps+". Then restart choir up; "+d.revertHint())
}

func (d *deployment) newJobKeys() string {
	return fmt.Sprintf("name: %s-private and model: %s", d.jobOnDisk.Name, d.model)
}

func (d *deployment) revertHint() string {
	return "to go on as before, undo the edit and run choir job resume " +
		cmp.Or(d.state.Job.Name, d.jobOnDisk.Name)
}
