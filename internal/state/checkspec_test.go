package state_test

import (
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Impossible combinations of two fields are rejected, and combinations right at the limit are
// accepted.
func TestCheckSpecHoldsFieldsTogether(t *testing.T) {
	checkSpecs(t, usual, []checkedSpec{
		{"nothing for a student to learn from", "job purchase: student_rows is 0; expected 1 to 4194304",
			func(s *choirv1.JobSpec) { s.StudentRows = 0 }},
	})
}

// An algorithm's settings are limited to 16 KiB, or 40 KiB from protocol 3 onwards.
func TestCheckSpecBoundsTheAlgorithm(t *testing.T) {
	padded := func(size int, version uint32) func(*choirv1.JobSpec) {
		return func(s *choirv1.JobSpec) {
			s.Algorithm = append(s.Algorithm, strings.Repeat(" ", size-len(s.Algorithm))...)
			s.Protocol = version
		}
	}
	// the size check passed, and the next check rejects the padding
	const fits = "not in the canonical JSON encoding"
	checkSpecs(t, usual, []checkedSpec{
		{"16 KiB for older nodes", fits, padded(16<<10, 2)},
		{"more for older nodes", "algorithm must be valid JSON of 1 to 16384 bytes", padded(16<<10+1, 2)},
		{"40 KiB", fits, padded(40<<10, 3)},
		{"more", "algorithm must be valid JSON of 1 to 40960 bytes", padded(40<<10+1, 3)},
	})
}

// Variants that cannot be built are rejected, as is a named student that does not match the
// columns.
func TestCheckSpecOfVariants(t *testing.T) {
	student := func(text string) func(*choirv1.JobSpec) {
		return func(s *choirv1.JobSpec) { s.Student = []byte(text) }
	}
	checkSpecs(t, usual, []checkedSpec{
		{"pruned", "", func(s *choirv1.JobSpec) {
			s.PrunePercent, s.GatePrunedPpm, s.Protocol = 99, 1,
				2
		}},
		{"nothing is left", "job purchase: prune is 100; expected 0 to 99",
			func(s *choirv1.JobSpec) { s.PrunePercent, s.Protocol = 100, 2 }},
		{"pruned without a release",
			"publish is none, but prune and student apply only to a job that publishes a release",
			func(s *choirv1.JobSpec) { s.PrunePercent, s.Publish, s.Protocol = 50, "none", 2 }},
		{"a student", "", student(`{"name":"logistic"}`)},
		{"two students",
			"student_hidden is 3, but student also specifies an architecture; set only one of them",
			func(s *choirv1.JobSpec) { student(`{"name":"logistic"}`)(s); s.StudentHidden = 3 }},
		{"a student of texts", "job purchase: student: name is text, which does not read column",
			student(`{"name":"text"}`)},
		{"half a student", "student must be valid JSON of at most 16384 bytes", student(`{"name"`)},
	})
}

// Each variant uses the quality gate from the corresponding job setting.
func TestGates(t *testing.T) {
	spec := &choirv1.JobSpec{GateInt8Ppm: 1, GatePrunedPpm: 2, GateStudentPpm: 3, PrunePercent: 50}
	for i, want := range []int64{0, 1, 2, 3, 3} {
		name := jobspec.Variants(spec)[i]
		if got, err := state.Gate(spec, name); err != nil || got != want {
			t.Errorf("%s: %d, %v, want %d", name, got, err, want)
		}
	}
	if _, err := state.Gate(spec, "int4"); err == nil {
		t.Error("int4 has a gate")
	}
}

// A schema that fits no task is rejected with an error that names the column and the supported
// alternatives. So is an architecture that cannot read the columns.
func TestCheckSpecNamesTheColumnThatDoesNotFit(t *testing.T) {
	rows := func(columns, label string) func(*choirv1.JobSpec) {
		return func(s *choirv1.JobSpec) {
			s.Protocol = 2
			s.Schema = []byte(`{"name":"shop","unit":"row","label":"` + label + `","columns":[` + columns + `]}`)
		}
	}
	const (
		yes   = `{"name":"y","kind":"boolean"}`
		kinds = `{"name":"y","kind":"category","categories":["a","b","c"]}`
		text  = `{"name":"question","kind":"text","length":8,"buckets":64,"words":1}`
		age   = `{"name":"age","kind":"numeric","max":99}`
		item  = `{"name":"item","kind":"id","min":1,"max":9}`
	)
	checkSpecs(t, usual, []checkedSpec{
		{"several classes", "", rows(age+","+kinds, "y")},
		{"ids", "schema shop: label item is an id, so the model needs a history of " +
			"earlier items; either (1) add a column of kind sequence with of: item",
			rows(age+","+item, "item")},
		{"a text for a perceptron",
			"architecture: name is mlp, which does not read column question of kind text; use text",
			rows(text+","+yes, "y")},
		{"an id for a perceptron",
			"is mlp, which does not read column item of kind id; use wide-deep",
			rows(age+","+item+","+yes, "y")},
		{"an alert of several classes", "alert requires a boolean label; use unsure instead for label y",
			func(s *choirv1.JobSpec) { rows(age+","+kinds, "y")(s); s.Alert = .5 }},
		{"unsure about yes and no",
			"unsure requires a label with several classes; use alert instead for label y",
			func(s *choirv1.JobSpec) { rows(age+","+yes, "y")(s); s.Unsure = .5 }},
		{"an alert above 1", "alert is 1.5; expected 0 to 1",
			func(s *choirv1.JobSpec) { rows(age+","+yes, "y")(s); s.Alert = 1.5 }},
	})
}

// The limits for jobs in the old format must not change, because existing logs contain decisions
// based on them.
func TestCheckSpecInTheOldForm(t *testing.T) {
	const wide = `{"name":"wide","unit":"row","label":"y","columns":[{"name":"y","kind":"boolean"},{"name":"x","kind":"numeric","min":0,"max":1}]}`
	old := func() *choirv1.JobSpec {
		s := usualOldForm()
		s.Hidden = []uint32{8}
		return s
	}
	checkSpecs(t, old, []checkedSpec{
		{"clip of one step", "", func(s *choirv1.JobSpec) { s.Range, s.Clip = 1<<19, 0.0625 }},
		{"clip below one step",
			"job purchase: clip is 0.0624; expected at least one step of the quantisation grid (range / " +
				"2^23 = 0.0625), or 0 to disable clipping",
			func(s *choirv1.JobSpec) { s.Range, s.Clip = 1<<19, 0.0624 }},
		{"tiny clip", "clip is 5e-324", func(s *choirv1.JobSpec) { s.Clip = 5e-324 }},
		{"no clip", "", func(s *choirv1.JobSpec) { s.Range, s.Clip = 1e6, 0 }},
		{"largest batch", "", func(s *choirv1.JobSpec) {
			s.Schema, s.Hidden, s.Batch = []byte(wide),
				[]uint32{1 << 10}, 1<<16
		}},
		{"batch too large for the width",
			"job purchase: batch: a batch of 65536 rows with up to 1025 values per row exceeds the limit " +
				"of 2^26 values",
			func(s *choirv1.JobSpec) {
				s.Schema, s.Hidden, s.Batch = []byte(wide), []uint32{1<<10 + 1},
					1<<16
			}},
	})
}

// checkedSpec is a change to a job and the error expected from CheckSpec, which is empty if the job
// is valid.
type checkedSpec struct {
	name, want string
	change     func(s *choirv1.JobSpec)
}

func checkSpecs(t *testing.T, good func() *choirv1.JobSpec, changes []checkedSpec) {
	t.Helper()
	for _, c := range changes {
		t.Run(c.name, func(t *testing.T) {
			s := good()
			s.Name, s.Model, s.MinimumCohort = "purchase", "buyer", 2
			s.StudentRows = 16
			c.change(s)
			err := state.CheckSpec(s)
			if c.want == "" && err != nil || c.want != "" &&
				(err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("error %v, want %q", err, c.want)
			}
		})
	}
}
