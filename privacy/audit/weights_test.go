package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// copyStory is a log in which file n has the weights numbered n%100, so file 103 is a renamed copy
// of file 3.
type copyStory struct {
	records        []Record
	unknownWeights []byte // files whose weights are not recorded in the log
}

func (s *copyStory) weigh(files ...byte) {
	for _, f := range files {
		if !slices.Contains(s.unknownWeights, f) {
			s.records = append(s.records, &Weights{[]FileWeights{{[32]byte{f}, [32]byte{1: f % 100}}}})
		}
	}
}

func (s *copyStory) train(job string, round uint64, from, to byte, node string) {
	s.weigh(to)
	s.records = append(s.records, lineageRound(job, round, from, to, node)...)
}

// release appends a release whose model has the same name as its job.
func (s *copyStory) release(job string, round uint64, files ...byte) {
	r := &Released{Model: job, Version: 1, Job: job, Round: round}
	for i, f := range files {
		r.Variants = append(r.Variants,
			Variant{Name: []string{"float32", "student"}[i], Blob: [32]byte{f}, Published: true})
	}
	s.weigh(files...)
	s.records = append(s.records, r)
}

func (s *copyStory) push(name string, files ...byte) {
	s.weigh(files[0])
	s.records = append(s.records, &StartModel{Job: name, Blob: [32]byte{files[0]}})
	s.release(name, 0, files...)
}

// tellOfCopies returns a history in which the job shop trains three rounds and releases round 2.
// Various kinds of copies are then released.
func tellOfCopies(unknownWeights ...byte) []Record {
	s := &copyStory{unknownWeights: unknownWeights}
	s.push("before", 90)
	for round := range byte(3) {
		s.train("shop", uint64(round+1), round, round+1, "a")
	}
	s.release("shop", 2, 2, 10)
	s.push("web", 102, 11)
	s.push("small", 110, 12)
	s.push("tiny", 112)
	s.push("early", 101)
	s.push("late", 103)
	s.records = append(s.records,
		&StartModel{Job: "child", Blob: [32]byte{202}, Model: "web", Version: 1})
	s.train("child", 1, 202, 20, "b")
	s.release("child", 1, 20)
	s.weigh(203) // a trainer's file, used without and then with a schema
	s.train("bare", 1, 203, 30, "b")
	s.release("bare", 1, 30)
	s.train("rows", 0, 0, 201, "b")
	s.train("rows", 1, 201, 40, "b")
	s.release("rows", 1, 40)
	s.push("stranger", 99)
	return s.records
}

func modelsOf[T any](list []T, release func(T) *Released) string {
	var names []string
	for _, x := range list {
		names = append(names, release(x).Model)
	}
	return strings.Join(names, " ")
}

func itself(r *Released) *Released { return r }
func learner(l Learnt) *Released   { return l.Released }

func TestReachKnowsAModelByItsWeights(t *testing.T) {
	const same = "shop web small tiny"
	for _, c := range []struct {
		model                               string
		unknownWeights                      []byte
		copies, descendants, doubtful, jobs string
	}{
		{"shop", nil, same, "web=shop small=shop tiny=small early<shop/1 late<shop child<web " +
			"bare<late rows<early", "", "[bare child rows shop]"},
		{"tiny", nil, same, "shop=small web=shop small=tiny early<shop/1 late<shop child<web " +
			"bare<late rows<early", "", "[bare child rows shop]"},
		{"late", nil, "late", "bare<late", "", "[bare shop]"},
		{"stranger", nil, "stranger", "", "", "[]"},
		// The file of round 3 no longer existed at the upgrade, so its copy was not recognised.
		{"shop", []byte{3}, same, "web=shop small=shop tiny=small early<shop/1 child<web rows<early",
			"late bare stranger", "[child rows shop]"},
		// A copy's file no longer existed at the upgrade, so it could be a copy of any earlier
		// model.
		{"web", []byte{102}, "web", "child<web", "before shop stranger", "[child]"},
	} {
		reach, descendants := ReachOf(tellOfCopies(c.unknownWeights...), c.model, 1), []string{}
		for _, d := range reach.Descendants {
			text := d.Model + map[bool]string{false: "<", true: "="}[d.Same] + d.Parent.Model
			descendants = append(descendants, strings.TrimSuffix(fmt.Sprint(text, "/", d.Round), "/0"))
		}
		got := []string{modelsOf(reach.Copies, itself), strings.Join(descendants, " "),
			modelsOf(reach.Uncertain, itself), fmt.Sprint(reach.Jobs)}
		if want := []string{c.copies, c.descendants, c.doubtful, c.jobs}; !slices.Equal(got, want) {
			t.Errorf("%s without the weights of %v:\n got %q\nwant %q", c.model, c.unknownWeights, got, want)
		}
	}
}

func TestLineageOfCopies(t *testing.T) {
	l := LineageOf(tellOfCopies())
	for model, want := range map[string]string{
		"web":      "web: float32 of shop, shop [1 2]",
		"tiny":     "tiny: student of small, small: student of shop, shop [1 2]",
		"early":    "early: round 1 of shop, shop [1]",
		"rows":     "rows [0 1]: round 1 of shop, shop [1]",
		"bare":     "bare [1]: round 3 of shop, shop [1 2 3]",
		"stranger": "stranger",
	} {
		var got []string
		i := slices.IndexFunc(l.Releases, func(r *Released) bool { return r.Model == model })
		for _, x := range l.Trainings(l.Releases[i]) {
			text := strings.TrimSuffix(fmt.Sprint(x.Job, " ", x.Rounds), " []")
			if o := x.Origin; o != nil && o.Release != nil {
				text += fmt.Sprintf(": %s of %s", o.Variant, o.Release.Model)
			} else if o != nil {
				text += fmt.Sprintf(": round %d of %s", o.Round, o.Job)
			}
			got = append(got, text)
			if x.Uncertain {
				t.Errorf("%s is in doubt", text)
			}
		}
		if text := strings.Join(got, ", "); text != want {
			t.Errorf("%s, want %s", text, want)
		}
	}
	taught := l.Taught("a")
	const all = "shop web small tiny early late child bare rows"
	if got := modelsOf(taught.Releases, learner); got != all || len(taught.Uncertain) > 0 ||
		taught.Model("shop", [32]byte{3})["shop"].Round != 3 {
		t.Errorf("%s have learnt from a, and %v may have", got, taught.Uncertain)
	}

	unknownWeights := LineageOf(tellOfCopies(3))
	stranger := unknownWeights.Trainings(unknownWeights.Releases[len(unknownWeights.Releases)-1])[0]
	got := modelsOf(unknownWeights.Taught("a").Uncertain, learner)
	if got != "late bare stranger" || !stranger.Uncertain ||
		len(unknownWeights.Taught("b").Uncertain) > 0 {
		t.Errorf("%s may have learnt from a; %+v", got, stranger)
	}
}

// A file's weights may be recorded long after the file itself, for example after an upgrade.
func TestWeightsThatComeLater(t *testing.T) {
	isWeights := func(r Record) bool { return r.Kind() == KindWeights }
	old := slices.DeleteFunc(tellOfCopies(), isWeights)
	reach := ReachOf(old, "shop", 1)
	if len(reach.Copies) != 1 || !strings.HasPrefix(modelsOf(reach.Uncertain, itself), "web small") {
		t.Errorf("without weights: %+v", reach)
	}
	upgraded := append(old,
		slices.DeleteFunc(tellOfCopies(), func(r Record) bool { return !isWeights(r) })...)
	if reach = ReachOf(upgraded, "shop", 1); len(reach.Copies) != 4 || len(reach.Uncertain) > 0 {
		t.Errorf("with weights: %+v", reach)
	}
}
