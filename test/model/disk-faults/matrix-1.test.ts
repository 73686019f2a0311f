import { describe } from "vitest";
import { describeMatrix } from "./matrix.ts";

describe("disk fault matrix, part 1: every modifying disk call can fail", () => describeMatrix(0));
