package jobfile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	choirv1 "choir.example/proto/choir/v1"
)

// A job update follows one rule. A key that the file sets gets its value, a key that was removed
// from the file gets today's default, and the rest stay. A value stays only as long as the settings
// for which it was chosen do; see dependencies.

// modelKeys are the keys whose defaults are chosen for the kind of model.
var modelKeys = []string{"architecture", "inputs", "init", "recommend", "repeats", "local",
	"strategy", "compression", "rounds", "stop_early", "release", "personalise", "student_rate"}

// requestsBounds is the smallest value of the key protocol with which an update adds bounds to the
// counts of a device job that was stored without them.
const requestsBounds = 6

// dependencies lists the keys that get today's defaults if an update changes another key.
var dependencies = []struct{ changed, reset []string }{
	{[]string{"architecture.name", "architecture.layers", "recommend", "population",
		"privacy.protect"}, modelKeys},
	{[]string{"population", "recommend"}, []string{"goal"}},
	{[]string{"population"},
		[]string{"minimum_cohort", "minimum_validation_rows", "weight_cap", "wait", "duration"}},
	{[]string{"strategy.name"}, []string{"strategy"}},
	{[]string{"local.optimiser.kind"}, []string{"local.optimiser", "local.learning_rate"}},
	{[]string{"local.steps"}, []string{"local.epochs"}},
	{[]string{"local.epochs"}, []string{"local.steps"}},
	{[]string{"compression.codec", "compression.range", "compression.bits", "compression.rounding",
		"compression.sparse"}, []string{"compression"}},
	{[]string{"stop_early.patience"}, []string{"stop_early"}},
	{[]string{"robust.rule"}, []string{"release"}},
	{[]string{"privacy.updates"}, []string{"architecture.leaf_rows"}},
	{[]string{"privacy", "goal", "minimum_cohort"}, []string{"over_selection_percent"}},
	{[]string{"privacy", "window", "every", "rounds"},
		[]string{"privacy.noise_multiplier", "privacy.statistics_noise"}},
}

// resolveUpdate replaces s.Spec, which has today's defaults, with the specification that updates
// the job `present`. It names the kept settings that differ from those defaults.
func (s *Submission) resolveUpdate(
	ctx context.Context, to Federation, present *choirv1.JobStatus, stderr io.Writer,
) error {
	pending := s.repeatedUpdate(ctx, to, present)
	kept, err := s.applyTo(ctx, to, cmp.Or(pending, present), stderr)
	kept = append(kept, s.keepReleases(present)...)
	if err == nil && s.Backtest != nil && s.masksByDefault() && jobspec.Declare(s.Spec).Masks.On {
		s.Backtest = nil // as in maskByDefault
		fmt.Fprintf(stderr, "%s: the backtest is left out, because it was computed without masks; "+
			"remove the key\n", s.path)
	}
	if pending != nil {
		s.Keys = nil // the update stays without keys, so that the file repeats it next time too
	}
	if len(kept) > 0 {
		fmt.Fprintf(stderr, "choir: note: the job keeps its values of these keys, which the file omits "+
			"and for which a new job would get others: %s; to change one, set it in the file\n",
			strings.Join(kept, ", "))
	}
	return err
}

// keepReleases applies the rule of updates to keep_releases, which is not part of the specification.
// It returns that key if the job keeps a value other than a new job's.
func (s *Submission) keepReleases(present *choirv1.JobStatus) (kept []string) {
	const key = "keep_releases"
	previous := present.Keys
	if present.PendingSpec != nil { // the key took effect at once
		previous = present.PendingKeys
	}
	if slices.Contains(s.Keys, key) || slices.Contains(previous, key) ||
		present.KeepReleases == s.file.KeepReleases {
		return nil
	}
	s.Routine.KeepReleases = present.KeepReleases
	return []string{key}
}

// applyTo sets s.Spec to the result of applying the file to the job `present`. It returns the keys
// that keep values other than a new job's.
func (s *Submission) applyTo(
	ctx context.Context, to Federation, present *choirv1.JobStatus, stderr io.Writer,
) ([]string, error) {
	stored, err := job.FromSpec(present.Spec)
	if err != nil {
		return nil, err
	}
	schema, err := to.JobSchema(ctx, present.Spec)
	if err != nil {
		return nil, err
	}
	keptProtection := append(s.keepUpdates(stored), s.keepUser(stored)...)
	fresh, err := s.describeAsNew(ctx, to, present.Spec, stderr)
	if err != nil {
		return nil, err
	}
	// A job that was submitted without bounds on its devices' counts gets them on request.
	if stored.BoundsCounts() && !stored.BoundedCounts && s.file.Protocol < requestsBounds {
		fresh.BoundedCounts = false
	}
	table, err := tablespec.Parse(present.TableSettings)
	if err != nil {
		return nil, err
	}
	kept := s.keptKeys(stored, fresh, present.Keys, s.changesModel(schema, table.Merged))
	if kept, err = s.keep(stored, fresh, kept); err != nil {
		return nil, err
	}
	next := withKeys(fresh, stored, kept)
	if err := s.checkRemovedProtection(stored, next, present.Keys); err != nil {
		return nil, err
	}
	// A time limit that the job had as a fixed one stays fixed.
	if present.Spec.LongestMs == 0 && s.Spec.DurationMs == present.Spec.DurationMs &&
		!slices.Contains(present.Keys, "duration") {
		s.FitDuration = false
	}
	return slices.DeleteFunc(append(keptProtection, kept...), isStart), nil
}

// isStart reports whether a key is that of the job's starting release. The coordinator sets the
// release itself, and a job update cannot change it.
func isStart(key string) bool { return key == "start" }

// describeAsNew returns the settings that the file would give a new job with the model of the job
// `present`.
func (s *Submission) describeAsNew(
	ctx context.Context, to Federation, present *choirv1.JobSpec, stderr io.Writer,
) (d job.Description, err error) {
	// The starting release may have been deleted, so inherit from the job instead.
	if s.Spec.Start != nil {
		if s.start, err = jobspec.Settings(present); err != nil {
			return d, err
		}
	}
	s.imported = present.Imported && (s.imported || s.Spec.Start != nil)
	if err := s.keepAdapter(present, stderr); err != nil {
		return d, err
	}
	// choir up gives a single shop a minimum cohort of 1. The default would stop that job, and cannot
	// be lowered again. But with more nodes, a model must not come from one node's update alone.
	if present.MinimumCohort == 1 && !slices.Contains(s.Keys, "minimum_cohort") {
		nodes, err := to.CountNodes(ctx)
		if err != nil {
			return d, err
		}
		if nodes == 1 && s.Spec.MinimumCohort == job.Defaults().MinimumCohort {
			s.file.MinimumCohort = 1
		}
	}
	if s.Spec, err = s.resolve(); err != nil {
		return d, err
	}
	return job.FromSpec(s.Spec)
}

// changesModel reports whether the file's schema calls for other default settings than the job's
// schema, `before`. A new text column can do so, for example. If the job has merged values, which
// the file lacks, its lists count instead of the file's; see keepMerged.
func (s *Submission) changesModel(before *schemas.Schema, merged bool) bool {
	after := s.schema
	if merged && before != nil && after != nil {
		after = new(*after)
		after.Columns = slices.Clone(after.Columns)
		for _, old := range before.Columns {
			k := schemas.ColumnIndex(after, old.Name)
			if k >= 0 && after.Columns[k].Alike(&old) && !slices.Contains(s.ResetColumns, old.Name) {
				after.Columns[k] = old
			}
		}
	}
	was := s.file.Complete(s.basis(before))
	now := s.file.Complete(s.basis(after))
	return len(differingKeys(was, now)) > 0
}

// keptKeys returns the keys that keep their stored values although a new job's values differ.
// storedKeys are those that the job's previous file set.
func (s *Submission) keptKeys(
	stored, fresh job.Description, storedKeys []string, newModel bool,
) []string {
	var changed, omitted []string
	for _, key := range differingKeys(stored, fresh) {
		if slices.Contains(s.Keys, key) || slices.Contains(storedKeys, key) {
			changed = append(changed, key)
		} else {
			omitted = append(omitted, key)
		}
	}
	reset := []string{"protocol"}
	if stored.MinimumCohort == 1 { // see describeAsNew
		reset = append(reset, "minimum_cohort")
	}
	if newModel {
		reset = append(reset, modelKeys...)
	}
	// The default number of rounds is a limit for early stopping.
	if slices.Contains(storedKeys, "rounds") && !slices.Contains(s.Keys, "rounds") {
		reset = append(reset, "stop_early", "release")
	}
	for _, d := range dependencies {
		if slices.ContainsFunc(changed, func(key string) bool { return within(key, d.changed) }) {
			reset = append(reset, d.reset...)
		}
	}
	return slices.DeleteFunc(omitted, func(key string) bool { return within(key, reset) })
}

// keep sets s.Spec to the fresh settings, with the stored values of the given keys. It skips a
// value that conflicts with the file, such as a minimum cohort that is too small for secure
// aggregation, and returns the keys that it kept.
func (s *Submission) keep(stored, fresh job.Description, keys []string) (kept []string, _ error) {
	try := func(keys []string) error {
		d := withKeys(fresh, stored, keys)
		if s.external != nil { // the running statistics depend on the strategy and the compression
			d.Running = nil
			if err := d.FitTo(s.external); err != nil {
				return err
			}
		}
		d.BoundedCounts = d.BoundsCounts() && (fresh.BoundedCounts || !fresh.BoundsCounts())
		spec, err := s.specOf(d)
		if err == nil {
			s.Spec = spec
		}
		return err
	}
	if try(keys) == nil {
		return keys, nil
	}
	if err := try(nil); err != nil {
		return nil, err
	}
	for _, key := range keys {
		if with := append(slices.Clone(kept), key); try(with) == nil {
			kept = with
		}
	}
	return kept, nil
}
