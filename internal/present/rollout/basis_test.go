package rollout

import "testing"

func TestBasis(t *testing.T) {
	for want, got := range map[string]string{
		"":                           Basis(0, 0, true),
		"measured on 40 public rows": Basis(0, 40, false),
		"measured on all 80 validation rows of 2 nodes":         Basis(2, 80, false),
		"measured on the newest 320 validation rows of 8 nodes": Basis(8, 320, true),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
