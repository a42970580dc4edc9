// Package proxies tests the configurations in deploy/proxies, with the real programs in front of real nodes.
package proxies
