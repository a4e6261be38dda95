package recurring

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/model"
	"choir.example/node/store"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// An absent node is still expected for 14 days after the first run that it misses. A job with too
// few nodes for evaluation runs every fifth day, so it notices up to 5 days later.
const goneAfter, noticedAfter = 14, goneAfter + 5

// Three of five shops close, and the other two lower their fares.
func outlivesShops(t *testing.T) {
	tell(t, 5, yearSchema("car, van"), "", func(s *story) {
		s.closeShops("shop-1", "shop-2", "shop-3")
		s.sell("car", 12)
		n := s.pass()
		s.says(n.Reason, "it waits for shop-1, shop-2, shop-3")
		days := 0
		for ; n.Release == 0 && days < noticedAfter; days++ {
			n = s.pass()
		}
		if n.Release == 0 || days < goneAfter {
			s.t.Errorf("release %d after %d days, want one after %d to %d; the job says %q", n.Release,
				days, goneAfter, noticedAfter, n.Reason)
		}
	})
}

// Three shops lower their fares, but a small shop does not. Its few rows are enough to show that
// the new release is worse for it.
func refusesOnFewRows(t *testing.T) {
	tell(t, 4, yearSchema("car, van"), "", func(s *story) {
		s.sellSome(0, 40, "car", 22, 1)
		for at := 1; at < len(s.Members); at++ {
			s.sellAt(at, "car", 16, 1)
		}
		rows := s.Node("shop-1").Tables().List()[0].Rows[store.Validation]
		if n := s.pass(); n.Release == 0 || !slices.Equal(n.Refused, []string{"shop-1"}) || rows >= 100 {
			s.t.Errorf("release %d is refused by %v, want shop-1 on its %d rows; the job says %q",
				n.Release, n.Refused, rows, n.Reason)
		}
	})
}

// The first release is evaluated on all rows of four shops. Then one shop closes and the others
// lower their fares, so the next release is evaluated on the newest rows of three shops.
func showsBasis(t *testing.T) {
	tell(t, 4, yearSchema("car, van"), "", func(s *story) {
		all := s.rows(store.Validation)
		if got := s.basis("all", 4); got != all {
			s.t.Errorf("%d rows stand behind the first release, want %d", got, all)
		}
		s.closeShops("shop-1")
		old := s.rows(store.Validation)
		s.sell("car", 12)
		s.pass()
		fresh := s.rows(store.Validation) - old
		if got := s.basis("the newest", 3); got < fresh/2 || got > fresh {
			s.t.Errorf("%d rows stand behind the next, want most of the %d new ones", got, fresh)
		}
	})
}

// Early stopping uses the metrics of the training rounds, which must come from the newest rows.
// After a change of fares, old rows would make each round look worse than the one before.
func stopsOnNewest(t *testing.T) {
	tell(t, 3, yearSchema("car, van"), "", func(s *story) {
		old := s.rows(store.Validation)
		s.sell("car", 12)
		fresh, judged := int64(s.rows(store.Validation)-old), int64(0)
		s.pass()
		job, err := s.Operator().GetJob(s.t.Context(), &choirv1.GetJobRequest{Name: "j"})
		must(s.t, err)
		for _, r := range job.Rounds {
			if r.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
				judged = r.Evaluation.GetExamples()
			}
		}
		if judged < fresh/2 || judged > fresh {
			s.t.Errorf("the last training round is judged on %d rows, want most of the %d new ones",
				judged, fresh)
		}
	})
}

// basis checks that model show reports the given number of nodes for each metric, and which of
// their rows were used. It returns the number of those rows.
func (s *story) basis(which string, nodes int) int {
	s.t.Helper()
	shown := s.choir(seal.RoleOperator, "model", "show", "j")
	find := func(format string, args ...any) []string {
		s.t.Helper()
		pattern := fmt.Sprintf(format, args...)
		found := regexp.MustCompile("(?m)^" + pattern + "$").FindStringSubmatch(shown)
		if found == nil {
			s.t.Fatalf("want a line %q in:\n%s", pattern, shown)
		}
		return found
	}
	sentence := find(`measured on %s (\d+) validation rows of %d nodes`, which, nodes)
	rows, err := strconv.Atoi(sentence[1])
	must(s.t, err)
	find("VARIANT .* NODES +ROWS")
	for _, variant := range []string{model.VariantFloat32, model.VariantInt8} {
		find("%s .* %d +%d", variant, nodes, rows)
	}
	return rows
}

// breakTwoSets closes two of nine shops, which breaks two of the three fixed sets. The other shops
// lower their fares.
func (s *story) breakTwoSets() {
	sets := s.firstSets()
	if len(sets) != 3 {
		s.t.Fatalf("the sets are %v, want three", sets)
	}
	s.closeShops(sets[0][0], sets[1][0])
	s.sell("car", 12)
}

// A masked network needs no complete sets.
func outlivesSets(t *testing.T) {
	tell(t, 9, yearSchema("car, van"), "privacy: {updates: masked}", func(s *story) {
		s.breakTwoSets()
		if n := s.pass(); n.Release == 0 {
			s.t.Fatalf("the job releases nothing: %s", n.Reason)
		}
	})
}

// Masked trees need complete sets, and are never regrouped automatically.
func keepsSets(t *testing.T) {
	const keys = "architecture: {name: trees}\nrounds: 8\nprivacy: {updates: masked}"
	tell(t, 9, yearSchema("car, van"), keys, func(s *story) {
		s.breakTwoSets()
		for day := range noticedAfter + 1 {
			if n := s.pass(); n.Release > 0 || !strings.Contains(n.Reason, "choir job regroup --all") {
				s.t.Fatalf("day %d: release %d, want none and the command; the job says %q", day,
					n.Release, n.Reason)
			}
		}
		s.says(s.choir(seal.RoleOperator, "job", "show", "j"), "choir job regroup --all")
		s.choir(seal.RoleOperator, "job", "regroup", "j", "--yes")
		time.Sleep(10 * time.Second) // so that the clock does not jump during an overdue run
		if n := s.pass(); n.Release == 0 {
			s.t.Fatalf("the regrouped job releases nothing: %s", n.Reason)
		}
		s.says(s.choir(seal.RoleOperator, "model", "show", "j"), "validation rows of 7 nodes")
	})
}

// firstSets returns the groups of a masked job's statistics round, which are its fixed sets.
func (s *story) firstSets() [][]string {
	file, err := s.Bundle(s.t.Context())
	must(s.t, err)
	bundle, err := audit.DecodeBundle(file)
	must(s.t, err)
	records, err := bundle.Decoded()
	must(s.t, err)
	var cohort []string
	for _, record := range records {
		switch r := record.(type) {
		case *audit.RoundOpened:
			cohort = r.Cohort
		case *audit.GroupsFixed:
			return r.Members(cohort)
		}
	}
	return nil
}

// In a masked job, only the owner of the shop that exports fares in cents is warned about it.
func tellsOwner(t *testing.T) {
	tell(t, 3, yearSchema("car, van"), "privacy: {updates: masked}", func(s *story) {
		s.sellAt(centsShop, "car", 22, 100)
		time.Sleep(6 * time.Second) // until the node has checked its new rows
		if odd := oddNodes(s.pass()); len(odd) > 0 {
			s.t.Errorf("the centre sees %v", odd)
		}
		var named []string
		for _, m := range s.Members {
			status, err := s.Node(m.Name).Status()
			must(s.t, err)
			for _, fit := range status.Fit {
				for _, odd := range fit.Odd {
					named = append(named, m.Name+":"+odd.Column)
				}
			}
		}
		if want := []string{s.Members[centsShop].Name + ":fare"}; !slices.Equal(named, want) {
			s.t.Errorf("the nodes name %v, want %v", named, want)
		}
	})
}

// The vehicle column is required, so the job skips all rows with the unknown vehicle "bus". The
// update that adds buses also changes the purpose, which an officer must approve, and runs the job
// every other day.
func awaitsOfficer(t *testing.T) {
	schema := func(vehicles string) string {
		return strings.Replace(yearSchema(vehicles), "]}", "], required: true}", 1)
	}
	tell(t, 3, schema("car, van"), "", func(s *story) {
		s.choir(seal.RoleOfficer, "cluster", "policy", "--officer", "required")
		s.choir(seal.RoleOfficer, "job", "approve", "j", "--yes")
		cars := s.rows(store.Train) + s.rows(store.Validation)
		s.sell("bus", 40)
		buses := s.rows(store.Train) + s.rows(store.Validation) - cars
		s.choir(seal.RoleOperator, "job", "update", "j", writeJob(s.t, schema("car, van, bus"),
			linearJob+"purpose: buses\nevery: 48h\nstudent_rows: 1\nstudent_epochs: 1"))
		if n := s.pass(); n.Rounds == 0 || leftOutRows(n) != buses {
			s.t.Fatalf("before the approval, %d rounds leave out %d rows; want a run without the %d buses",
				n.Rounds, leftOutRows(n), buses)
		}
		s.says(s.choir(seal.RoleOperator, "job", "show", "j"), "choir job approve j")
		s.choir(seal.RoleOfficer, "job", "approve", "j", "--yes")
		if n := s.pass(); n.Rounds > 0 {
			s.t.Errorf("%d rounds after one day, want none", n.Rounds)
		}
		if n := s.pass(); n.Release == 0 || leftOutRows(n) > 0 {
			s.t.Errorf("after two days, release %d leaves out %d rows; the job says %q", n.Release,
				leftOutRows(n), n.Reason)
		}
		if n := s.pass(); n.Rounds > 0 {
			s.t.Errorf("%d rounds on the day after that run, want none", n.Rounds)
		}
	})
}

// leftOutRows returns the number of rows that a job's status reports as skipped because of their
// vehicle.
func leftOutRows(n replay.Activity) int {
	for _, c := range n.Status.GetReview().GetColumns() {
		if c.Name == "vehicle" {
			return int(c.LeftOutRows)
		}
	}
	return 0
}
