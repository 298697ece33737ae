// Package ui is the web interface of a collector: server-rendered pages, one style sheet, and a
// small script that refreshes an open page.
//
// A page is a pageRoute: a path, a template and a function that builds the template's model from
// snapshots. To add one,
//
//  1. write page.html with {{define "title"}} and {{define "main"}},
//  2. write page.go with a method of *UI that takes the request and returns the
//     model: a struct that is built by pure functions, so that it can be tested
//     without a browser,
//  3. add a line to pageRoutes.
//
// All page state is in the URL: filters, sort order and pagination. A reload, a bookmark and a
// shared link therefore show the same page. Pages work without JavaScript.
//
// With JavaScript, live.js fetches the same URL every two seconds and morphs the DOM into the
// response, which preserves focus, selection, scroll positions and opened details. Two attributes
// protect client-side state: data-keep lists attributes that belong to the browser ("open",
// "viewBox"), and data-own marks an element that a script fills. A page whose
// node does not respond says so, and hides its verdict. See assets/live.js.
//
// An element with such state needs a unique and stable id. Without one, it is replaced when a notice
// or section appears above it.
//
// Templates create links with href, which adds the path prefix and the query. They format values
// with the functions in format.go, so that numbers look the same on every page and have their full
// value in a tooltip.
//
// Invariant: pages load no external resources, which contentSecurityPolicy enforces. No template
// contains an inline script, a style attribute or an on… attribute.
//
// Invariant: pages contain no secrets. The encoder hides values of secret types, and URL passwords
// are removed from the rendered page.
//
// Invariant: pages only read snapshots.
package ui
