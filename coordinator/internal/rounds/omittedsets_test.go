package rounds

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/state"
)

func TestASetIsOmittedIfExactlyOneMemberLacksTheImportCode(t *testing.T) {
	j := &state.Job{Table: "orders", Copy: "sales",
		Fixed: [][]string{{"a", "b", "c"}, {"d", "e", "f", "g"}}}
	for alerted, want := range map[string]string{"": "", "a": "", "ab": "abc", "abc": "",
		"ade": "", "def": "defg", "bcefg": "abcdefg"} {
		all := presence.Statuses{"c": {ImportAlerts: []string{"staff"}}}
		for _, node := range alerted {
			all[string(node)] = presence.Status{ImportAlerts: []string{"sales"}}
		}
		if got := strings.Join(slices.Sorted(maps.Keys(omittedMembers(j, all))), ""); got != want {
			t.Errorf("with codes from %q, %q are omitted, want %q", alerted, got, want)
		}
	}
}
