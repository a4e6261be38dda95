package daemon

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"reflect"
	"strings"
	"syscall"

	"choir.example/internal/config/yamlfile"
)

// ReloadOnHangup rereads the configuration on each SIGHUP until ctx is done. A new log level takes
// effect immediately. Other changed settings need a restart, so they are only logged in a warning.
// The `read` callback must return the same struct type as `old`, the configuration in use.
func ReloadOnHangup(
	ctx context.Context, log *slog.Logger, level *slog.LevelVar, old any, read func() (any, error),
) {
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	go func() {
		defer signal.Stop(hup)
		for {
			select {
			case <-ctx.Done():
				return
			case <-hup:
				reload(log, level, old, read)
			}
		}
	}()
}

func reload(log *slog.Logger, level *slog.LevelVar, old any, read func() (any, error)) {
	next, err := read()
	if err != nil {
		log.Error("failed to reload the configuration; keeping the current settings", "error", err)
		return
	}
	keys := changedKeys(old, next)
	var restart []string
	for _, k := range keys {
		if k != "level" {
			restart = append(restart, k)
		}
	}
	name := reflect.ValueOf(next).FieldByName("Level").String()
	level.Set(logLevels[name])
	log.Info("configuration reloaded", "level", name)
	if len(restart) > 0 {
		log.Warn("changes to these keys take effect after a restart", "keys",
			strings.Join(restart, ", "))
	}
}

// changedKeys returns the keys whose values differ between two configurations of the same type.
func changedKeys(a, b any) []string {
	x, y := yamlfile.Fields(reflect.ValueOf(a)), yamlfile.Fields(reflect.ValueOf(b))
	var changed []string
	for i := range x {
		if !reflect.DeepEqual(x[i].Value.Interface(), y[i].Value.Interface()) {
			changed = append(changed, x[i].Key)
		}
	}
	return changed
}
