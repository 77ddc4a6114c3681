-- These objects of the source are missing or different on the target.
-- Review this file, and then run it with the target's command-line client.
-- A definition that is commented out is the source's, and has to be adapted.

-- generated column gross of public.book: it is not in the sync
ALTER TABLE "public"."book" ADD COLUMN "gross" numeric GENERATED ALWAYS AS ((price * 1.2)) STORED;
