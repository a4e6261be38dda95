package platform_test

import (
	"fmt"
	"math"
	"os/exec"
	"strings"
	"testing"

	"choir.example/internal/platform/diskspace"
	"choir.example/internal/testutil/tier"
)

func TestDiskSizeExcludesReservedBlocks(t *testing.T) {
	tier.Programs.Require(t)
	dir := t.TempDir()
	out, err := exec.Command("df", "-Pk", dir).Output()
	if err != nil {
		t.Fatal(err)
	}
	_, row, _ := strings.Cut(string(out), "\n")
	var device string
	var total, used, available float64
	if _, err := fmt.Sscan(row, &device, &total, &used, &available); err != nil {
		t.Fatal(err)
	}
	size, _, err := diskspace.Of(dir)
	if err != nil || math.Abs(float64(size)/1024-used-available) > total/100 {
		t.Errorf("the size is %d bytes (%v), but df prints\n%s", size, err, out)
	}
}
