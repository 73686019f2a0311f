"use strict";

// Exits unless this Node is in the range of `engines` in package.json, about which npm only warns. An older Node would
// fail later, with an error that names no remedy. This file and the launchers must stay in a syntax that it can parse.

if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `Holdfast does not run on Node ${process.versions.node}: use Node 26 or later.\n`,
  );
  process.exit(1);
}
