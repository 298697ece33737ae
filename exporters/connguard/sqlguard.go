package connguard

import (
	"context"
	"database/sql/driver"
	"errors"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/supervise"
)

// The code in sqlguard*.go turns the panics of an SQL driver into errors, and explains a wrong port.
//
// lib/pq and go-sql-driver/mysql index a message without checking its size. The exporters and
// database/sql call them in goroutines of their own, where a panic ends the process. The
// exporters open their databases by the name of the driver, so ReplaceDrivers changes the registry
// of database/sql. Importing the package does not.
//
// A guarded connection offers queries and statements, but no column types and only the first
// result set.

// A connectFunc opens a connection of the original driver.
type connectFunc func(ctx context.Context, source string) (driver.Conn, error)

// A connector is both the driver and, with a source, its connector.
type connector struct {
	connect connectFunc
	source  string
}

func (c connector) Driver() driver.Driver { return c }

func (c connector) OpenConnector(source string) (driver.Connector, error) {
	return connector{c.connect, source}, nil
}

func (c connector) Open(source string) (driver.Conn, error) {
	return connector{c.connect, source}.Connect(context.Background())
}

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	guarded := new(guardedConn)
	err := supervise.Catch(func() error {
		original, err := c.connect(ctx, c.source)
		if err == nil {
			guarded.fullConn = original.(fullConn)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return guarded, nil
}

// fullConn has the methods that the connections of both drivers have.
type fullConn interface {
	driver.Conn
	driver.ConnPrepareContext
	driver.ExecerContext
	driver.NamedValueChecker
	driver.Pinger
	driver.QueryerContext
	driver.SessionResetter
	driver.Validator
}

type guardedConn struct {
	fullConn
	broken atomic.Bool
}

// catchPanic returns the error or the panic of f. A panic closes the connection, because the position
// in its stream is unknown.
func (c *guardedConn) catchPanic(f func() error) error {
	err := supervise.Catch(f)
	if _, ok := errors.AsType[*supervise.Panic](err); ok && !c.broken.Swap(true) {
		_ = supervise.Catch(c.fullConn.Close)
	}
	return err
}

func (c *guardedConn) IsValid() bool { return !c.broken.Load() && c.fullConn.IsValid() }

func (c *guardedConn) Ping(ctx context.Context) error {
	return c.catchPanic(func() error { return c.fullConn.Ping(ctx) })
}

func (c *guardedConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (result driver.Result, err error) {
	err = c.catchPanic(func() error { result, err = c.fullConn.ExecContext(ctx, query, args); return err })
	return result, err
}

func (c *guardedConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	return c.openRows(func() (driver.Rows, error) { return c.fullConn.QueryContext(ctx, query, args) })
}

func (c *guardedConn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	s := guardedStmt{conn: c}
	if err := c.catchPanic(func() (err error) { s.Stmt, err = c.fullConn.PrepareContext(ctx, query); return err }); err != nil {
		return nil, err
	}
	return s, nil
}

func (c *guardedConn) openRows(query func() (driver.Rows, error)) (driver.Rows, error) {
	r := guardedRows{conn: c}
	if err := c.catchPanic(func() (err error) { r.Rows, err = query(); return err }); err != nil {
		return nil, err
	}
	return r, nil
}

type guardedStmt struct {
	driver.Stmt
	conn *guardedConn
}

func (s guardedStmt) Close() error { return s.conn.catchPanic(s.Stmt.Close) }

func (s guardedStmt) ExecContext(ctx context.Context, args []driver.NamedValue) (result driver.Result, err error) {
	err = s.conn.catchPanic(func() error { result, err = s.Stmt.(driver.StmtExecContext).ExecContext(ctx, args); return err })
	return result, err
}

func (s guardedStmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return s.conn.openRows(func() (driver.Rows, error) { return s.Stmt.(driver.StmtQueryContext).QueryContext(ctx, args) })
}

type guardedRows struct {
	driver.Rows
	conn *guardedConn
}

func (r guardedRows) Close() error { return r.conn.catchPanic(r.Rows.Close) }

func (r guardedRows) Next(dest []driver.Value) error {
	return r.conn.catchPanic(func() error { return r.Rows.Next(dest) })
}
