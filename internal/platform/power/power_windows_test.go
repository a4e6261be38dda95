package power

import (
	"testing"
	"unsafe"
)

func TestStatus(t *testing.T) {
	for _, c := range []struct {
		s              status
		battery, known bool
	}{
		{status{acLine: 1, battery: 8}, false, true},
		{status{acLine: 0, battery: 1}, true, true},
		{status{acLine: 255, battery: 128}, false, true},
		{status{acLine: 255, battery: 255}, false, false},
	} {
		if got, err := c.s.onBattery(); got != c.battery || (err == nil) != c.known {
			t.Errorf("%+v: %v, %v", c.s, got, err)
		}
	}
	if _, err := OnBattery(); err != nil || unsafe.Sizeof(status{}) != 12 {
		t.Errorf("this machine: %v, with a status of %d bytes", err, unsafe.Sizeof(status{}))
	}
}
