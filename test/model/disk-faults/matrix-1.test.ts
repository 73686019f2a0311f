import { describe } from "vitest";
import { describeMatrix } from "./matrix.ts";

describe("every call that changes the disk may fail (R9, S8)", () => describeMatrix(0));
