// The promises about restores: https://litestream.io/how-it-works/

package main

import (
	"context"
	"errors"
	"time"
)

const (
	ruleIntact     = "a restored database is damaged"
	ruleRestorable = "the replica can't be restored"
	ruleComplete   = "a restore lacks a replicated transaction"
	rulePrefix     = "a restore has a transaction that the source lacks"
	rulePoint      = "a restore has missed its point"
	ruleSource     = "the source is damaged"
	ruleFollower   = "the follower is damaged"

	// Files have their time in milliseconds, and a restore only takes strictly older ones.
	timePrecision = 2 * time.Millisecond
	// A file may get its time before its pages are read.
	timeSlack = 2 * time.Second
	// Restores cost most of the CPU time, and some clients do nothing else.
	restoreGap = 3 * time.Second
)

func checkRestore(ctx context.Context, target point) (*contents, error) {
	found, err := restoreAndRead(ctx, target)
	switch {
	case errors.Is(err, errDamaged):
		return nil, violation(ruleIntact, "at %+v: %v", target, err)
	case errors.Is(err, errUnrestorable) && !isUnavailable(err):
		return nil, violation(ruleRestorable, "at %+v: %v", target, err)
	}
	return found, err
}

func (a *app) isRestoreDue() bool {
	last := a.lastRestore.Load()
	isDue := time.Since(time.UnixMicro(last)) > restoreGap || a.promises.latest().time.UnixMicro() > last
	return isDue && a.lastRestore.CompareAndSwap(last, time.Now().UnixMicro())
}

// checkLatest returns the last transaction in the replica.
func (a *app) checkLatest(ctx context.Context) (int64, error) {
	epoch, promised := a.promises.epoch(), a.promises.latest()
	found, err := checkRestore(ctx, point{})
	if isUnavailable(err) {
		found, err = &contents{}, nil
	}
	if err != nil {
		return 0, err
	}
	isForeign := !promised.time.IsZero() && a.source.lacks(found.head())
	switch {
	case epoch != a.promises.epoch():
	case !found.has(promised.head):
		return 0, violation(ruleComplete, "it ends with %d, and lacks %d from %s", found.head(), promised.head, promised.by)
	case isForeign:
		return 0, violation(rulePrefix, "it ends with %d after %s", found.head(), promised.by)
	}
	return found.head(), nil
}

// checkPoint restores an earlier state, which retention may have removed.
func (a *app) checkPoint(ctx context.Context, kind string) (any, error) {
	epoch := a.promises.epoch()
	synced, isKnown := a.promises.recentPoint()
	target, earliest, latest := point{txid: synced.txid}, synced.head, synced.time
	if kind == "stored" || !isKnown {
		var err error
		if target, err = storedPoint(ctx); err != nil || target.txid == 0 {
			return "skipped", err
		}
		earliest, latest = 0, time.Now()
	} else if kind == "time" {
		target, latest = point{time: synced.time.Add(timePrecision)}, synced.time.Add(timeSlack)
		// Without the files of level 0, a restore may end at any earlier file.
		if setting("RETENTION") != "off" {
			earliest = 0
		}
	}
	found, err := checkRestore(ctx, target)
	if isUnavailable(err) {
		return "unavailable", nil
	}
	if err != nil {
		return nil, err
	}
	if epoch == a.promises.epoch() && (!found.has(earliest) || found.head() > latest.UnixMicro()) {
		return nil, violation(rulePoint, "at %+v, it ends with %d instead of %d to %d", target, found.head(), earliest, latest.UnixMicro())
	}
	return found.head(), nil
}
