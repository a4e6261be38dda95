package modelcmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// pushedRelease returns the status of a push's job, and the release that the job published, if any.
func pushedRelease(
	ctx context.Context, f *client.Federation, spec *choirv1.JobSpec,
) (*choirv1.JobStatus, *choirv1.Release, error) {
	j, err := f.Operators().GetJob(ctx, &choirv1.GetJobRequest{Name: spec.Name})
	if err != nil || j.Release == 0 {
		return j, nil, client.Explain(err)
	}
	r, err := f.Operators().GetRelease(ctx,
		&choirv1.ReleaseRequest{Model: spec.Model, Version: j.Release})
	return j, r, client.Explain(err)
}

// pushedHint returns a hint with the outcome of an earlier push of the same model, and what to do
// next.
func pushedHint(
	ctx context.Context, f *client.Federation, spec *choirv1.JobSpec, served *choirv1.Release,
) string {
	j, r, err := pushedRelease(ctx, f, spec)
	ended := []string{state.JobFinished, state.JobFailed, state.JobStopped}
	again := "; to push it again, first run choir job delete " + spec.Name
	switch {
	case err != nil || !slices.Contains(ended, j.State):
		return "run choir job watch " + spec.Name + " to follow its progress"
	case j.Held > 0:
		return fmt.Sprintf("it is held; to serve it anyway, run choir model release %s --version %d",
			spec.Model, j.Held)
	case r == nil:
		return "that job did not publish a release" + again
	case r.Deleted:
		return "the files of that job's release were deleted" + again
	case served.GetJob() == spec.Name:
		return fmt.Sprintf("nodes already serve it as release %d", served.Version)
	case r.Canary != nil && r.Version > served.GetVersion():
		return fmt.Sprintf("it became release %d, a canary; see choir model show %s", r.Version, r.Model)
	}
	return fmt.Sprintf("run choir model rollback %s --to %d to restore it", r.Model, r.Version)
}

// printRollout prints a message if the release became a canary.
func (c *pushCommand) printRollout(w io.Writer, r *choirv1.Release) {
	if r.Canary == nil {
		return
	}
	fmt.Fprintf(w, "release %d is a canary: %s\n", r.Version, rolloutText(r))
	fmt.Fprintf(w, "run choir model show %[1]s to compare the releases, and choir model promote "+
		"%[1]s to roll out to all nodes\n", r.Model)
}

// warnOfMissingVariants warns if the pushed release r lacks a variant that the served release has.
// The served release may be nil.
func warnOfMissingVariants(w io.Writer, r, served *choirv1.Release) {
	if served == nil {
		return
	}
	for _, old := range served.Variants {
		if old.Published && !slices.ContainsFunc(r.Variants,
			func(v *choirv1.Variant) bool { return v.Name == old.Name && v.Published }) {
			fmt.Fprintf(w, "warning: release %d has no variant %s, unlike release %d\n", r.Version,
				old.Name, served.Version)
		}
	}
}
