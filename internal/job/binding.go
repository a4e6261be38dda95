package job

import (
	"cmp"
	"time"

	"choir.example/internal/config/setting"
)

// A binding ties a key of a description to a field of a specification.
type binding struct {
	write func() error // sets the field from the key, or refuses the key's value
	read  func() error // sets the key from the field
}

// converted binds a key whose field has another type or unit.
func converted[K, F any](value *K, field *F, write func(K) (F, error), read func(F) K) binding {
	return binding{
		write: func() (err error) {
			*field, err = write(*value)
			return err
		},
		read: func() error {
			*value = read(*field)
			return nil
		},
	}
}

// same binds a key whose field holds the same value.
func same[T comparable](value, field *T) binding {
	var zero T
	return unlessDefault(value, field, zero)
}

// unlessDefault binds a key whose field stays empty for the default. Coordinators that do not know
// the field then still accept the job.
func unlessDefault[T comparable](value, field *T, fallback T) binding {
	return converted(value, field,
		func(v T) (T, error) { return omitDefault(v, fallback), nil },
		func(f T) T { return cmp.Or(f, fallback) })
}

func omitDefault[T comparable](value, fallback T) (kept T) {
	if value != fallback {
		kept = value
	}
	return kept
}

// name binds the name of a job or a model.
func name(key string, value, field *string) binding {
	return converted(value, field, func(v string) (string, error) {
		if err := setting.CheckName(v); err != nil {
			return "", setting.Errorf(key, " %w", err)
		}
		return v, nil
	}, func(f string) string { return f })
}

func percent(value *setting.Percent, field *uint32) binding {
	return same((*uint32)(value), field)
}

// milliseconds binds a duration from 0 to hi. The field stays empty for fallback.
func milliseconds(
	key string, value *time.Duration, field *uint64, fallback, hi time.Duration,
) binding {
	return converted(value, field,
		func(d time.Duration) (uint64, error) {
			return toMilliseconds(key, omitDefault(d, fallback), 0, hi)
		},
		func(ms uint64) time.Duration { return cmp.Or(fromMilliseconds(ms), fallback) })
}

func toMilliseconds(key string, d, lo, hi time.Duration) (uint64, error) {
	if d < lo || d > hi {
		return 0, setting.Errorf(key, " is %v, want %v to %v", d, lo, hi)
	}
	return uint64(d / time.Millisecond), nil
}

func fromMilliseconds(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

func fromMillionths[T uint32 | int64](n T) float64 { return float64(n) / 1e6 }
