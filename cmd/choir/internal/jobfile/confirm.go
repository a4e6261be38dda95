package jobfile

import (
	"errors"

	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/predict/personal"
	"choir.example/internal/usererr"
	choirv1 "choir.example/proto/choir/v1"
)

// UnmaskFlag is the flag of every command that can make nodes send unmasked reports.
type UnmaskFlag struct {
	Unmask bool `help:"Confirm that unmasked reports may expose the nodes of earlier masked jobs on the same table. This cannot be undone."`
}

// AsIsFlag is the flag of the commands that send a job file.
type AsIsFlag struct {
	AsIs bool `help:"Accept a job whose noise outweighs its updates, whose intervals are not calibrated, or whose devices ignore splitBy."`
}

// ErrUnconfirmed is wrapped by the errors that --as-is overrides.
var ErrUnconfirmed = errors.New("the job needs confirmation")

// checkResults refuses a job whose model or metrics would be wrong, unless s.AsIs is set. For a job
// update, `present` is the job's specification. What it already has was confirmed earlier.
func (s *Submission) checkResults(present *choirv1.JobSpec) error {
	if s.AsIs {
		return nil
	}
	for _, check := range []func(*choirv1.JobSpec) error{checkNoise, s.checkIntervals, s.checkSplit} {
		if err := check(s.Spec); err != nil && (present == nil || check(present) == nil) {
			return usererr.WithKind(err, ErrUnconfirmed)
		}
	}
	return nil
}

// checkNoise refuses to spend the devices' privacy budgets on a goal that is too low to learn from.
func checkNoise(spec *choirv1.JobSpec) error {
	if spec.Goal == 0 || !jobspec.Declare(spec).Central() {
		return nil
	}
	a, err := jobspec.Algorithm(spec)
	if err != nil {
		return err
	}
	if err := protect.CheckNoise(a, int(spec.Goal)); err != nil {
		return usererr.WithHint(err, "raise goal; or, to spend the devices' budgets anyway, add --as-is")
	}
	return nil
}

// checkIntervals refuses a private job's prediction intervals, which its noise distorts.
func (s *Submission) checkIntervals(spec *choirv1.JobSpec) error {
	if !s.hasRawIntervals(spec) || !jobspec.Declare(spec).Privacy.Protects() {
		return nil
	}
	hint := "remove quantiles, or add --as-is"
	if s.mayPersonalise() {
		hint = "remove quantiles; or ask each node's owner to set personalise: true in node.yaml (the " +
			"node's predictions can then reveal its rows), and add --as-is"
	}
	return usererr.WithHint(errors.New("nodes do not calibrate the prediction intervals of a private "+
		"job, so the intervals may cover far fewer outcomes than the quantiles imply"), hint)
}

// mayPersonalise reports whether nodes could adapt the job's model to their rows.
func (s *Submission) mayPersonalise() bool {
	return personal.SupportsSchema(s.schema) && s.file.FamilyPart().Has(capability.Native)
}

func (s *Submission) checkSplit(spec *choirv1.JobSpec) error {
	if !s.hadSplitBy || !jobspec.Declare(spec).Devices {
		return nil
	}
	return usererr.WithHint(errors.New("the schema has splitBy, but devices split their rows at "+
		"random, so the job's validation metrics and intervals may be too optimistic"),
		"remove splitBy and the inputs that identify the day from the schema, or add --as-is")
}
