package upcmd

import (
	"slices"
	"strings"
	"testing"
)

func TestTermsNameDerivedInputsAndReleases(t *testing.T) {
	const common = `name: t
unit: row
label: y
columns:
- {name: line, key: true}
- {name: who, owner: true, required: true}
- {name: order, group: true}
- {name: at, kind: time, required: true}
`
	for schema, want := range map[string][]string{`- {name: hour, part: hour, of: at}
- {name: due, kind: numeric, max: 9, since: at, duration: days}
- {name: coupon, kind: boolean, filled: true}
- {name: gift, kind: boolean, oneOf: [a, b], inherit: true}
- {name: y, kind: boolean}
labelDelay: 1d
history: {by: [who], number: due}`: {"hour, due, coupon, gift, who_mean_1, who_mean_7",
		"10 inputs that summarise the earlier rows of each who (from who, at, due, y)",
		"the hour (from at)", "a duration in days (from at, due)", "has a value (from coupon)",
		"is a or b (from gift)", "its group (from order, gift)", "can reveal the rows"},
		`- {name: units, quantity: true}
- {name: past, kind: sequence, length: 5, max: 2, of: y, by: who}
- {name: y, kind: id, categories: [a, b], required: true}
baskets: true`: {"past: the earlier values of each who", "recently (from who, order, at, units, y)",
			"customers per item", "what that customer bought"},
	} {
		s, err := invitation{invitedJob: invitedJob{Schema: common + schema}}.statement()
		if err != nil {
			t.Fatal(err)
		}
		if other := s.Jobs[0].OtherColumns; !slices.Equal(other, []string{"line"}) {
			t.Errorf("the terms call %v not inputs", other)
		}
		for _, text := range want {
			if !strings.Contains(s.String(), text) {
				t.Errorf("%q is not in\n%s", text, s)
			}
		}
	}
}
