package node

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"sync"
	"syscall"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
)

// RunProcess runs the configuration at path until a signal stops it.
func RunProcess(ctx context.Context, cfg Config, path string, stderr io.Writer) error {
	profileContention(os.Getenv)

	// From here on a signal causes a graceful shutdown, even while the first load waits for a slow
	// disk.
	ctx, stop := CancelOnSignal(ctx)
	defer stop()

	// An unhandled SIGHUP during the first load would kill the process. Buffer it and reload
	// afterwards.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)

	memoryLimit := LimitMemory()
	c, err := Open(cfg, path, stderr)
	if err != nil {
		return err
	}
	defer c.Close()

	cfg.Variant.RedirectLog(c.log)
	if stderr == os.Stderr {
		restore, err := captureStderr(c.log.With("component", "library"))
		if err != nil {
			return err
		}
		defer restore()
	}

	SetInitialGCPercent(os.Getenv)
	c.logStartup(memoryLimit)

	if err := c.Load(); err != nil {
		// A read failure is a plain error; errors in the configuration are shown with their lines.
		if len(configfile.ExtractDiagnostics(err)) == 0 {
			return err
		}
		fmt.Fprintf(stderr, "%s\ndivvy has not started: %s has %s.\n", err, cfg.Files.Merged.Describe(path), configfile.FormatErrorCount(err))
		return configfile.ErrReported
	}

	var background sync.WaitGroup
	defer background.Wait()
	defer stop()
	background.Go(func() { c.reloadOnHangup(ctx, hangups) })
	background.Go(func() { c.procs.run(ctx, os.Getenv) })
	background.Go(func() { tuneGC(ctx, os.Getenv, c.cluster.watchPeers) })
	background.Go(func() { releasePages(ctx, c.log) })
	if cfg.WatchConfig {
		background.Go(func() { c.watchConfig(ctx) })
	}

	return c.Run(ctx)
}

// logStartup logs the version and the resources of this process.
func (c *Collector) logStartup(memoryLimit int64) {
	b := build.Current()
	c.log.Info("divvy is starting", "version", b.Version, "commit", b.Commit,
		"storage", c.cfg.StoragePath, "cpus", runtime.GOMAXPROCS(0))
	if memoryLimit > 0 {
		c.log.Info("memory limit set from the container's", "bytes", memoryLimit)
	}
	warnOfContainerLayer(c.log, c.cfg.StoragePath)
}

// describeDeadline returns how long a shutdown may take. A process cannot see the grace period of
// its pod, which is usually the shorter limit.
func (c *Config) describeDeadline() string {
	if isInPod() {
		return "the pod's terminationGracePeriodSeconds, at most " + c.ShutdownDeadline.String()
	}
	return c.ShutdownDeadline.String()
}

// reloadOnHangup reloads the configuration at each signal until ctx is done.
func (c *Collector) reloadOnHangup(ctx context.Context, hangups <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			c.log.Info("divvy is stopping; a second signal ends it at once", "deadline", c.cfg.describeDeadline())
			return
		case <-hangups:
			// reload logs any error, and the previous configuration keeps running.
			_ = c.reload()
		}
	}
}

// profileContention enables the mutex and block profiles if their environment variables are set.
// They slow down every lock, so they are off by default.
func profileContention(env func(string) string) {
	if percent, err := strconv.Atoi(env("PPROF_MUTEX_PROFILING_PERCENT")); err == nil && percent > 0 {
		runtime.SetMutexProfileFraction(max(1, 100/percent))
	}
	if rate, err := strconv.Atoi(env("PPROF_BLOCK_PROFILING_RATE")); err == nil {
		runtime.SetBlockProfileRate(rate)
	}
}

// CancelOnSignal returns a context that is cancelled by the first SIGINT or SIGTERM. A second
// signal terminates the process immediately.
func CancelOnSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)

	go func() {
		select {
		case <-signals:
		case <-ctx.Done():
		}

		// Restore the default action for the next signal.
		signal.Stop(signals)
		cancel()
	}()
	return ctx, cancel
}
