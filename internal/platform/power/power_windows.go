package power

import (
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
)

// status mirrors the Windows SYSTEM_POWER_STATUS structure.
type status struct {
	acLine, battery uint8
	_               [2]uint8
	_               [2]uint32
}

// OnBattery reports whether the machine is running on battery. It returns an error if the power
// source cannot be determined.
func OnBattery() (bool, error) {
	var s status
	get := windows.NewLazySystemDLL("kernel32.dll").NewProc("GetSystemPowerStatus")
	if ok, _, err := get.Call(uintptr(unsafe.Pointer(&s))); ok == 0 {
		return false, fmt.Errorf("get the power status from Windows: %w", err)
	}
	return s.onBattery()
}

func (s status) onBattery() (bool, error) {
	const offline, online, noBattery = 0, 1, 128
	switch {
	case s.acLine == online || s.battery == noBattery:
		return false, nil
	case s.acLine == offline:
		return true, nil
	}
	return false, errors.New("Windows reports an unknown power status")
}
