// Package ui tests the pages of a real cluster in headless Chromium. It is a separate module,
// because no other package needs the library that controls the browser.
//
// A fixture is the environment of a test: up to three processes that share fake targets and send to a
// fake receiver. A tab is a browser page, which fails its test if the page logs an error or
// requests a missing resource.
//
//	go test ./...                  builds divvy first
//	go test ./... -binary=./divvy  uses this binary
//	go test ./... -shots=DIR       saves screenshots of all pages in DIR
//
// Separate tests cover how an open page shows a dead node and targets with no owner or several, and
// the load time of pages in a large fleet.
//
// The tests are skipped if Chromium is not installed.
package ui
