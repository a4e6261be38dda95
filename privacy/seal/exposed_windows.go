package seal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"unsafe"

	"choir.example/internal/platform/osfile"

	"golang.org/x/sys/windows"
)

// secretRights are the access rights that allow reading or changing a file, or granting oneself
// those rights.
const secretRights = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA |
	windows.WRITE_DAC | windows.WRITE_OWNER |
	windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL

func isExposed(f *os.File, _ fs.FileInfo) (bool, error) {
	d, err := windows.GetSecurityInfo(windows.Handle(f.Fd()), windows.SE_FILE_OBJECT,
		windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return false, fmt.Errorf("read the permissions of %s: %w; keep the file on an NTFS volume",
			f.Name(), err)
	}
	user, err := osfile.User()
	if err != nil {
		return false, err
	}
	return admitsOthers(d, user)
}

// admitsOthers reports whether a file's access control list (ACL) grants access to anyone except
// the user, the system account and administrators. The system account and administrators are
// allowed because, like root on Unix, they can always obtain access. ACL entries that deny access
// are ignored, so they do not cancel entries that grant it.
func admitsOthers(d *windows.SECURITY_DESCRIPTOR, user *windows.SID) (bool, error) {
	list, _, err := d.DACL()
	if errors.Is(err, windows.ERROR_OBJECT_NOT_FOUND) || err == nil && list == nil {
		// A file without an access control list, as on a FAT file system, is accessible to
		// everyone.
		return true, nil
	} else if err != nil {
		return false, err
	}
	for i := range uint32(list.AceCount) {
		var e *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &e); err != nil {
			return false, err
		}
		if e.Header.AceType == windows.ACCESS_DENIED_ACE_TYPE ||
			e.Header.AceFlags&windows.INHERIT_ONLY_ACE != 0 || e.Mask&secretRights == 0 {
			continue
		}
		who := (*windows.SID)(unsafe.Pointer(&e.SidStart))
		if e.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE || !who.Equals(user) &&
			!who.IsWellKnown(windows.WinLocalSystemSid) &&
			!who.IsWellKnown(windows.WinBuiltinAdministratorsSid) {
			return true, nil
		}
	}
	return false, nil
}

func (e *ExposedError) evidence() string {
	return "its access control list grants access to " +
		"other users"
}

func (e *ExposedError) hint() string {
	return fmt.Sprintf(`in cmd.exe: icacls "%s" /reset && `+
		`icacls "%[1]s" /inheritance:r /grant:r "%%USERNAME%%":F`, e.Path)
}
