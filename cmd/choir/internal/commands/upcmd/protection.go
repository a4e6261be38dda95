package upcmd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"choir.example/cmd/choir/internal/client"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/present/names"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// A job must never keep training with weaker privacy protection than job.yaml specifies. `choir up`
// therefore pauses such a job, even if it cannot apply the settings in job.yaml. Nodes keep serving
// the job's last release.

// protectionGap describes privacy protection that job.yaml specifies but a submitted job lacks. The
// zero value means that nothing is missing.
type protectionGap struct {
	what string
	// needsNewJob is true if the missing protection cannot be added by updating the job, so a new
	// job must be submitted.
	needsNewJob bool
}

// gapBetween compares a job's current privacy settings (has) with the required settings (want), and
// returns the protection that is missing.
func gapBetween(has, want fedavg.Privacy) protectionGap {
	// Comparisons of epsilon allow for a small rounding error, because epsilon may have been
	// computed from the noise level.
	const rounding = 0.999
	hasMasks, wantMasks := mechanism.MasksOf(has), mechanism.MasksOf(want)
	switch {
	case !want.Protects():
	case !has.Protects():
		return protectionGap{"differential privacy", true}
	case want.Epsilon > 0 && want.Epsilon < rounding*has.Epsilon,
		want.Delta > 0 && want.Delta < has.Delta,
		mechanism.Central(has) && !mechanism.Central(want),
		want.User != "" && want.User != has.User,
		mechanism.SharesNoise(has) && !mechanism.SharesNoise(want):
		return protectionGap{"stronger differential privacy", true}
	}
	switch {
	case !wantMasks.On:
	case !hasMasks.On:
		return protectionGap{what: "secure aggregation"}
	case wantMasks.HideAmong > hasMasks.HideAmong, wantMasks.Colluders > hasMasks.Colluders:
		return protectionGap{what: "higher secure aggregation thresholds"}
	}
	return protectionGap{}
}

func (j *folderJob) requiresProtection() bool {
	return j.privacy.Protects() || mechanism.MasksOf(j.privacy).On
}

// gapOf returns the protection that job.yaml specifies but the submitted job lacks. The status s
// must come from GetJob.
func (j *folderJob) gapOf(s *choirv1.JobStatus) (protectionGap, error) {
	has, err := jobspec.Settings(&choirv1.JobSpec{Name: s.Name, Algorithm: s.Algorithm})
	if err != nil {
		return protectionGap{}, err
	}
	gap := gapBetween(has.Privacy, j.privacy)
	if s.Name == j.jobOnDisk.Name && j.record.Job == j.jobOnDisk && s.Update != nil &&
		s.Update.Waits == "" && !gap.needsNewJob {
		// An update with the settings in job.yaml has already been submitted, and it takes effect
		// before the job's next round. The job therefore lacks no privacy protection.
		return protectionGap{}, nil
	}
	return gap, nil
}

// pauseBeforeStart pauses jobs that have weaker privacy protection than job.yaml specifies. It is
// called early, so that such a job cannot start an overdue run.
//
// It gives up if the coordinators do not respond soon. That is safe, because no round can start
// without a majority of the coordinators. Errors are ignored, because folderJob.apply tries again
// later and reports them.
func (j *folderJob) pauseBeforeStart(ctx context.Context) {
	if j.record.Job == j.jobOnDisk || !j.requiresProtection() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if f, err := j.operatorClient(ctx); err == nil {
		_ = j.pauseWeakerJobs(ctx, f)
	}
}

// pauseWeakerJobs pauses jobs that have weaker privacy protection than job.yaml specifies. It
// checks the job that job.yaml names now, the job that it named previously, and all recurring jobs
// that train the same model.
func (j *folderJob) pauseWeakerJobs(ctx context.Context, f *client.Federation) error {
	if !j.requiresProtection() {
		return nil
	}
	list, err := f.Operators().ListJobs(ctx, &choirv1.ListJobsRequest{})
	if err != nil {
		return client.Explain(err)
	}
	for _, listed := range list.Jobs {
		if isActive(listed.State) {
			if err := j.pauseIfWeaker(ctx, f, listed.Name); err != nil {
				return usererr.WithHint(client.JobError(listed.Name, err), "job "+listed.Name+
					" may still be training with weaker privacy protection; pause it with choir "+
					"job pause "+listed.Name)
			}
		}
	}
	return nil
}

// isActive reports whether a job in the given state trains now or will train later.
func isActive(s string) bool {
	return s == state.JobQueued || s == state.JobRunning || s == state.JobResting
}

func (j *folderJob) pauseIfWeaker(ctx context.Context, f *client.Federation, name string) error {
	s, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: name, Last: 1})
	if err != nil {
		return err
	}
	if name != j.jobOnDisk.Name && name != j.record.Job.Name && s.Spec.GetModel() != j.model {
		return nil
	}
	gap, err := j.gapOf(s)
	if err != nil || gap.what == "" {
		return err
	}
	_, err = f.Operators().ControlJob(ctx,
		&choirv1.ControlJobRequest{Name: name, Action: state.ActionPause, ForProtection: true})
	if err == nil {
		j.printf("choir: warning: paused job %s, because it lacks the %s that %s specifies; nodes keep "+
			"serving the job's last release", name, gap.what, j.file)
	}
	return err
}

// newJobError returns the error for protection that cannot be added to an existing job.
func (j *folderJob) newJobError(gap protectionGap) error {
	err := fmt.Errorf("job %s has already started, so it cannot switch to %s",
		j.jobOnDisk.Name, gap.what)
	return usererr.WithHint(err, fmt.Sprintf("set %s in %s, and restart choir up; %s",
		j.newJobKeys(),
		j.file, j.revertHint()))
}

// invalidProtectionError returns the error for a job.yaml whose privacy settings conflict with its
// other settings.
func (j *folderJob) invalidProtectionError() error {
	steps := cmp.Or(hintOf(j.jobErr), "correct the file")
	if j.privacy.Protects() && j.job.Spec.EveryMs > 0 {
		steps = "a recurring private job needs two settings: (1) a window, such as window: 30d; (2) a " +
			"file of public rows under the validation key. Alternatively, remove the \"every\" key; the " +
			"job then trains once and needs neither setting"
	}
	if j.privacy.Protects() && j.jobOnDisk.Name == j.record.Job.Name {
		steps += ". The job must also be submitted under a new name: set " + j.newJobKeys()
	}
	return usererr.WithHint(j.jobErr, steps+". Then restart choir up; "+j.revertHint())
}

func (j *folderJob) newJobKeys() string {
	return fmt.Sprintf("name: %s-private and model: %s", names.Display(j.jobOnDisk.Name), j.model)
}

func (j *folderJob) revertHint() string {
	return "to continue as before, undo the edit and run choir job resume " +
		cmp.Or(j.record.Job.Name, j.jobOnDisk.Name)
}
