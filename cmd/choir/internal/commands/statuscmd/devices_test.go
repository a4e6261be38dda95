package statuscmd

import (
	"strings"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

func TestScreenOfDevices(t *testing.T) {
	var out strings.Builder
	err := printScreen(&out, &choirv1.Overview{Devices: 9,
		Models: []*choirv1.ModelOverview{{Model: "m", Release: 1}}}, true, false)
	got := out.String()
	if err != nil || strings.Contains(got, "0 of 0") || !strings.Contains(got, "9 devices") {
		t.Error(got, err)
	}
}
