// Package dev tests "redeliver dev up" and "redeliver publish" on every broker.
package dev
