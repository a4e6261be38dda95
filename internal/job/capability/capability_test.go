package capability

import (
	"errors"
	"testing"

	"choir.example/internal/config/setting"
)

func TestCheck(t *testing.T) {
	masks := Part{Role: Encoding, Key: "privacy.updates", Name: "masking"}
	median := Part{Key: "robust.rule", Name: "robust rule median", Needs: SingleUpdates | Deltas}
	network := Part{Role: Family, Offers: Deltas}
	err := Check(network, median.Or("use rule mean"), masks)
	const want = "robust rule median needs access to each node's individual update, which masking " +
		"does not offer; use rule mean, or remove privacy.updates"
	if about := (*setting.Error)(nil); !errors.As(err, &about) || about.Path != "robust.rule" ||
		err.Error() != want {
		t.Errorf("got %v, want at robust.rule: %s", err, want)
	}
	for name, all := range map[string][]Part{
		"the role is absent": {network, median},
		"the key is not set": {masks, Setting("robust.rule", false, SingleUpdates)},
		"it is offered":      {median, network, {Role: Encoding, Offers: SingleUpdates}},
	} {
		if err := Check(all...); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A trait without a row in the table would never be reported as missing.
func TestEachTraitHasARow(t *testing.T) {
	for i, row := range traits {
		if row.trait != 1<<i || row.role == 0 || row.meaning == "" {
			t.Errorf("row %d is %+v", i, row)
		}
	}
	if last := traits[len(traits)-1].trait; last != traitsEnd>>1 {
		t.Errorf("the table ends with trait %b", last)
	}
}
