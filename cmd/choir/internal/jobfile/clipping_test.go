package jobfile

import (
	"strings"
	"testing"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
)

func TestWhichJobsCalibrateTheirClipping(t *testing.T) {
	tier.Long.Require(t)
	const private = "privacy: {protect: example, epsilon: 3"
	for keys, want := range map[string]string{
		"}":                                "calibrated",
		", clip: 1}":                       "",
		", clipping: plain}":               "",
		", clip: 2, clipping: calibrated}": "calibrated",
	} {
		s, err := readWindowed(t, "schema: keyed.yaml\n"+private+keys)
		if err != nil {
			t.Fatal(err)
		}
		if settings, _ := jobspec.Settings(s.Spec); settings.Privacy.Clipping != want {
			t.Errorf("%q: clipping %q", keys, settings.Privacy.Clipping)
		}
	}
	_, err := readWindowed(t, "schema: keyed.yaml\n"+private+", clipping: exact}")
	if err == nil || !strings.Contains(err.Error(), "expected calibrated or plain") {
		t.Errorf("an unknown clipping: %v", err)
	}
}
