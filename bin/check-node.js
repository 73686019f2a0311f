"use strict";

// Exits unless this Node is in the range of `engines` in package.json, about which npm only warns. Any other Node
// cannot `require` an ES module, and would fail later with an error that names no remedy.

const [major, minor] = process.versions.node.split(".").map(Number);
const isSupported = (major === 20 && minor >= 19) || (major === 22 && minor >= 12) || major > 22;

if (!isSupported) {
  process.stderr.write(
    `Holdfast does not run on Node ${process.versions.node}: use Node 20.19, or 22.12 or later.\n`,
  );
  process.exit(1);
}
