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

// ReloadOnHangup reads the configuration again on each SIGHUP until ctx ends. read returns it as a
// struct of the same type as old. A new log level takes effect at once; the log names other keys
// that changed.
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
		log.Error("configuration is not reloaded; the old one stays", "error", err)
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
	log.Info("configuration is reloaded", "level", name)
	if len(restart) > 0 {
		log.Warn("these keys changed and take effect at the next start", "keys",
			strings.Join(restart, ", "))
	}
}

// changedKeys names the keys in which two configurations of one type differ.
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
