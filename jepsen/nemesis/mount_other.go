//go:build !linux

package nemesis

import "errors"

func mountSmall(string, int64) error { return errors.ErrUnsupported }

func resize(string, int64) error { return errors.ErrUnsupported }

func leaveFree(string, int64) error { return errors.ErrUnsupported }

func unmount(string) error { return nil }
