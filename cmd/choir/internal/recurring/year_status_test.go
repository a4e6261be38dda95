package recurring

import (
	"encoding/json"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/cmd/choir/internal/workflow/replay"
	"choir.example/internal/present/overview"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
)

type concern struct {
	Kind, Text string
	Nodes      []string
}

// concerns returns the alerts of choir status.
func (s *story) concerns() []concern {
	var status struct{ Concerns []concern }
	must(s.t, json.Unmarshal([]byte(s.choir(seal.RoleOperator, "status", "-o", "json")), &status))
	// Ignore two kinds of alerts: certificates other than the nodes' do expire within a year, and
	// disk alerts depend on the host.
	return slices.DeleteFunc(status.Concerns, func(c concern) bool {
		return c.Kind == overview.Certificate && len(c.Nodes) == 0 || c.Kind == overview.Disk
	})
}

// wantNamed checks that an alert appears within the given number of days, counting the day of its
// cause.
func (y *year) wantNamed(t *testing.T, from, within int, kind, text, node string) {
	is := func(c concern) bool {
		return c.Kind == kind && strings.Contains(c.Text, text) &&
			(node == "" || slices.Equal(c.Nodes, []string{node}))
	}
	day := slices.IndexFunc(y.days[from-1:], func(d yearDay) bool {
		return slices.ContainsFunc(d.concerns, is)
	})
	t.Logf("named after %d days", day)
	if day < 1 || day > within {
		t.Errorf("%s is named after %d days, want 1 to %d", kind, day, within)
	}
}

func (y *year) statusNamesChanges(t *testing.T) {
	y.wantNamed(t, newPrices, 3, overview.Quality, "RMSE", "")
}

func (y *year) statusNamesCents(t *testing.T) {
	y.wantNamed(t, cents, 1, overview.Drift, "fare", yearNodes[centsShop])
}

// Shops import from Monday to Friday. In the third week, one more shop stops importing on each of
// these days.
func statusNamesIdleShops(t *testing.T) {
	const weekdays, first = 5, 14
	tell(t, weekdays+2, yearSchema("car, van"), "personalise: false", func(s *story) {
		for day := range first + weekdays + 2 {
			for at := range s.Members {
				if !isWeekend(day) && (at >= weekdays || day < first+at) {
					s.sellSome(at, 10, "car", 22, 1)
				}
			}
			s.pass()
			time.Sleep(poll)
			var named []string
			for _, c := range s.concerns() {
				// The first release was evaluated on very few rows.
				if c.Kind != overview.Import && c.Kind != overview.Baseline {
					t.Errorf("day %d: %v", day, c)
				}
				named = append(named, c.Nodes...)
			}
			for at, m := range s.Members {
				without := day - first - at + 1 // days without an import
				if is := slices.Contains(named, m.Name); is && (at >= weekdays || without < 1) ||
					!is && at < weekdays && without >= 3 {
					t.Errorf("day %d, %s: %v are named", day, m.Name, named)
				}
			}
		}
	})
}

// poll is a duration longer than one poll of a node.
const poll = 31 * time.Second

func (y *year) statusIsQuiet(t *testing.T) {
	for day, d := range y.days {
		if y.isSteady(day) && len(d.concerns) > 0 {
			t.Errorf("day %d is steady: %v", day, d.concerns)
		}
	}
}

// Fifty shops sell 5 to 150 trips a day, each at its own fares. Every second shop is off at
// weekends, and every tenth imports once a week. The job runs each night.
func TestASteadyYear(t *testing.T) {
	tier.Quality.Require(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	tell(t, 50, yearSchema("car, van"), "personalise: false", func(s *story) {
		alarms, before := 0, map[string]bool{}
		for day := range tier.Size(daysInYear) {
			for at, m := range s.Members {
				s.switchTo(m, at%2 == 1 && isWeekend(day))
			}
			time.Sleep(time.Second)
			for at, m := range s.Members {
				n := []int{5, 20, 40, 80, 150}[at/2%5]
				if weekly := at%10 == 0; weekly && day%7 == 0 {
					s.sellSome(at, 7*n, "car", 22, 1)
				} else if !weekly && !m.Offline() {
					s.sellSome(at, n, "car", 22+float64(at%3)/2, 1)
				}
			}
			time.Sleep(6 * time.Second)
			s.pass()
			time.Sleep(poll)
			now := map[string]bool{}
			for _, c := range s.concerns() {
				if s.isWeekendAbsence(day, c) {
					continue
				}
				key := fmt.Sprint(c.Kind, c.Nodes)
				now[key] = true
				if !before[key] {
					alarms++
					t.Logf("day %d: %v", day, c)
				}
			}
			before = now
		}
		t.Logf("%d false alarms\n%s", alarms, s.choir(seal.RoleOperator, "status"))
		if alarms > 2 {
			t.Fail()
		}
	})
}

// isWeekendAbsence reports whether an alert rightly names shops that are off and have missed a run.
func (s *story) isWeekendAbsence(day int, c concern) bool {
	online := func(m *replay.Member) bool { return !m.Offline() && slices.Contains(c.Nodes, m.Name) }
	return isWeekend(day) && c.Kind == overview.Silent && !slices.ContainsFunc(s.Members, online)
}

func (s *story) switchTo(m *replay.Member, off bool) {
	must(s.t, s.SetOffline(m, off))
}
