//go:build !linux

package nodetest

import "errors"

func mountTmpfs(string, int) error { return errors.New("this system has no tmpfs") }

func unmount(string) error { return errors.ErrUnsupported }
