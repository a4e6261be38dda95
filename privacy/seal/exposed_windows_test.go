package seal

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/platform/osfile"

	"golang.org/x/sys/windows"
)

func descriptor(t *testing.T, sddl string) *windows.SECURITY_DESCRIPTOR {
	t.Helper()
	d, err := windows.SecurityDescriptorFromString(sddl)
	if err != nil {
		t.Fatal(sddl, err)
	}
	return d
}

func TestWindowsAccessLists(t *testing.T) {
	const me = "S-1-5-21-1-2-3-1001"
	user, _ := windows.StringToSid(me)
	for others, want := range map[string]bool{
		"":                              false,
		"(A;;FA;;;SY)(A;;FA;;;BA)":      false,
		"(D;;FA;;;BG)":                  false,
		"(A;IO;FA;;;WD)":                false,
		"(A;;0x80;;;WD)":                false, // grants access to file attributes only
		"(A;;FR;;;WD)":                  true,
		"(A;;GR;;;BU)":                  true,
		"(A;;0x2;;;AU)":                 true,
		"(A;;WD;;;BU)":                  true,
		"(A;;FR;;;S-1-5-21-1-2-3-1002)": true,
	} {
		got, err := admitsOthers(descriptor(t, "D:(A;;FA;;;"+me+")"+others), user)
		if got != want || err != nil {
			t.Errorf("%s: %v, %v; want %v", others, got, err, want)
		}
	}
	if got, err := admitsOthers(descriptor(t, "O:"+me), user); !got || err != nil {
		t.Errorf("without a list: %v, %v", got, err)
	}
}

func TestWindowsKeysArePrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	if err := errors.Join(WriteFile(path, []byte("old")), replaceFile(path, []byte("new"))); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadPrivate(path); string(got) != "new" {
		t.Fatalf("%q, %v", got, err)
	}
	everybody, _, _ := descriptor(t, "D:(A;;FA;;;WD)").DACL()
	if err := windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT,
		windows.DACL_SECURITY_INFORMATION, nil, nil, everybody, nil); err != nil {
		t.Fatal(err)
	}
	var exposed *ExposedError
	if _, err := ReadPrivate(path); !errors.As(err, &exposed) ||
		!strings.Contains(exposed.Fix(), `icacls "`+path+`" /inheritance:r`) {
		t.Errorf("a key that everybody may read: %v", err)
	}
	if err := osfile.Restrict(path); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadPrivate(path); err != nil {
		t.Errorf("private again: %v", err)
	}
}
